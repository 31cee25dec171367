//! Follows the starts of a node, so that a point can say whether it belongs to the first start or to a recovery.
//!
//! A start ends when the node first accepts a connection from elsewhere, or sends something. The first start precedes all
//! orders, so its points are only listed. The harness then erases the disk, and repeats that start for each hit.
//!
//! A start script is not the system under test. Only the changes after the start's last `execve` are therefore points.
use super::names::{Phase, Point};
use crate::engine::Engine;
use crate::engine::control::COMMAND;
use crate::engine::syscalls::Caller;

/// The number of events of a first start that are listed. Beyond that, a program mostly repeats itself.
const EVENTS_MAX: usize = 2048;
/// The number of events before the last `execve` that show an installer, such as `initdb`. A script has only a few.
const INSTALLER_EVENTS: usize = 32;

#[derive(Default)]
pub struct Starts {
    stage: Stage,
    /// The `execve` calls of the original first start.
    execs: u64,
    /// The events of that start before its last `execve`.
    events_of_script: usize,
    /// Its later events, each with the outcomes of a power loss.
    points: Vec<(Point, Vec<String>)>,
}

#[derive(Default, PartialEq)]
enum Stage {
    #[default]
    Original,
    Repeated {
        execs_left: u64,
    },
    Recovery,
    Serving,
}

impl Starts {
    /// Returns the phase of the node's points, or `None` while a start script runs.
    pub fn phase(&self) -> Option<Phase> {
        match self.stage {
            Stage::Repeated { execs_left } => (execs_left == 0).then_some(Phase::FirstStart),
            Stage::Recovery => Some(Phase::Recovery),
            // An order exists only once the system is ready.
            Stage::Original | Stage::Serving => Some(Phase::Serving),
        }
    }
    pub fn is_serving(&self) -> bool {
        self.stage == Stage::Serving
    }
    pub fn is_listing(&self) -> bool {
        self.stage == Stage::Original && self.points.len() < EVENTS_MAX
    }
    pub fn list(&mut self, point: Point, outcomes: Vec<String>) {
        self.points.push((point, outcomes));
    }
    /// Returns the points of the first start. There are none if an installer has created the files.
    pub fn first_points(&self) -> &[(Point, Vec<String>)] {
        match self.events_of_script < INSTALLER_EVENTS {
            true => &self.points,
            false => &[],
        }
    }
    pub fn repeat_first(&mut self) {
        self.stage = Stage::Repeated { execs_left: self.execs };
    }
    /// Notes that a fault has hit the node, so that its next start is a recovery.
    pub fn interrupt(&mut self) {
        if matches!(self.stage, Stage::Repeated { .. }) {
            self.stage = Stage::Recovery;
        }
    }
    pub fn begin(&mut self) {
        if self.stage == Stage::Serving {
            self.stage = Stage::Recovery;
        }
    }
}

impl Engine {
    /// Reports a call of `execve`.
    pub(crate) fn pass_exec(&mut self, c: Caller) {
        let is_command = self.processes[c.process].program.starts_with(COMMAND);
        let Some(starts) = self.triggers.starts.get_mut(&c.node).filter(|_| !is_command) else { return };
        let Some(disk) = self.disks.get_mut(&c.node).filter(|_| starts.stage != Stage::Serving) else { return };
        disk.continue_script();
        match &mut starts.stage {
            Stage::Original => {
                starts.execs += 1;
                starts.events_of_script += std::mem::take(&mut starts.points).len();
                self.triggers.trails.remove(&c.node);
            }
            Stage::Repeated { execs_left: execs_left @ 1.. } => {
                *execs_left -= 1;
                disk.sync_everything();
            }
            _ => {}
        }
    }

    /// Reports that a program of `node` has started.
    pub(crate) fn begin_start(&mut self, node: usize) {
        self.triggers.trails.remove(&node);
        if let Some(disk) = self.disks.get_mut(&node) {
            disk.begin_script();
            self.triggers.starts.entry(node).or_default().begin();
        }
    }

    /// Reports that `node` has sent something to `peer`, or has accepted a connection from it.
    pub(crate) fn end_start(&mut self, node: usize, peer: usize) {
        let Some(starts) = self.triggers.starts.get_mut(&node).filter(|_| node != peer) else { return };
        if std::mem::replace(&mut starts.stage, Stage::Serving) != Stage::Serving {
            self.triggers.trails.remove(&node);
        }
    }
}
