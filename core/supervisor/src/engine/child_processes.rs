//! The processes that the programs of a node have started, of which a fault may kill a single one.
use super::Engine;
use super::clock::{NodeClock, SECOND};
use super::control::COMMAND;
use super::threads::Process;
use serde_json::{Value, json};

/// The age from which a child counts as a part of its server. The commands of a start script are younger.
const LASTING: u64 = SECOND;

impl Engine {
    /// Returns the indices of the node's live processes that belong to a program without being its first, oldest first.
    fn children_on(&self, node: usize) -> Vec<usize> {
        let mut children = self.processes_of(node);
        children.retain(|child| {
            let child = &self.processes[*child];
            !child.is_main && !child.program.starts_with(COMMAND)
        });
        children.sort_unstable();
        children
    }

    /// Handles the command `children`.
    pub(super) fn list_children(&self, node: usize) -> Value {
        let describe = |child: usize| {
            let child = &self.processes[child];
            json!({
                "serial": child.serial,
                "parent": self.processes[child.parent].serial,
                "pid": child.inner_id,
                "argv": arguments(child),
                "has_executed": child.has_executed,
                "last_turn_ns": child.last_turn_ns,
                "is_handler": child.is_handler,
                "longest_job_ns": self.processes[child.parent].longest_job_ns,
            })
        };
        self.children_on(node).into_iter().map(describe).collect()
    }

    /// Returns the child of `node` that has this serial number, if it is alive.
    pub(super) fn child_numbered(&self, node: usize, serial: u64) -> Option<usize> {
        self.children_on(node).into_iter().find(|child| self.processes[*child].serial == serial)
    }

    /// Notes the life of a process that has ended, if it was a job of its parent.
    pub(super) fn note_job(&mut self, ended: usize) {
        let job = &self.processes[ended];
        if job.is_main || job.is_handler || !libc::WIFEXITED(job.status) {
            return;
        }
        let (parent, node, started_ns) = (job.parent, job.node, job.started_ns);
        let life_ns = self.clock.shown(node, NodeClock::Monotonic).saturating_sub(started_ns);
        let parent = &mut self.processes[parent];
        parent.longest_job_ns = parent.longest_job_ns.max(life_ns);
    }

    /// Notes the nodes that have workers. The only child of a wrapper, such as a shell, is the server itself.
    pub(super) fn note_workers(&mut self) {
        for node in 1..self.world.nodes.len() {
            if self.is_outside(node) || self.world.nodes[node].has_workers {
                continue;
            }
            let now = self.clock.shown(node, NodeClock::Monotonic);
            let children = self.children_on(node).into_iter().map(|child| &self.processes[child]);
            let lasting: Vec<_> =
                children.filter(|child| child.parent != 0 && child.started_ns + LASTING <= now).collect();
            let has_sibling = |child: &Process| lasting.iter().filter(|other| other.parent == child.parent).count() > 1;
            self.world.nodes[node].has_workers = lasting.iter().any(|child| !child.has_executed || has_sibling(child));
        }
    }

    /// Returns the field `with_workers` of the report.
    pub(super) fn report_workers(&self) -> Value {
        self.world.nodes.iter().filter(|node| node.has_workers).map(|node| node.name.as_str()).collect()
    }
}

fn arguments(process: &Process) -> Vec<String> {
    let line = std::fs::read(format!("/proc/{}/cmdline", process.pid)).unwrap_or_default();
    String::from_utf8_lossy(&line).split('\0').filter(|word| !word.is_empty()).map(String::from).collect()
}
