//! Holds one thread at a file call of a recovery, while the other threads and processes of its node run on.
//!
//! A recovery often has no clear end: the first request that meets a stale lock file removes it. Its calls are therefore
//! those that the node did not make before its first crash. Only calls that create, rename or remove a file count.
use super::Engine;
use super::collections::VecMap;
use super::control::COMMAND;
use super::syscalls::Caller;
use super::triggers::general_name;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;

/// The number of sites that are kept before and after the first crash. A program may name its files at random.
const SITES_MAX: usize = 1024;

/// A call, and the general name of its file.
type Site = (&'static str, String);

struct Hold {
    /// The sites at which no thread is held. One that always comes first would otherwise get every hold.
    spared: Vec<Site>,
    /// The thread that is held, and a description of its call.
    hit: Option<(i32, Value)>,
}

#[derive(Default)]
struct NodeCalls {
    has_crashed: bool,
    usual: BTreeSet<Site>,
    of_recovery: Vec<Site>,
    hold: Option<Hold>,
}

impl NodeCalls {
    /// Notes a call. Returns whether it belongs to a recovery.
    fn pass(&mut self, site: &Site) -> bool {
        if self.usual.contains(site) || self.usual.len() >= SITES_MAX {
            return false;
        }
        if !self.has_crashed {
            self.usual.insert(site.clone());
        } else if self.of_recovery.len() < SITES_MAX && !self.of_recovery.contains(site) {
            self.of_recovery.push(site.clone());
        }
        self.has_crashed
    }

    /// Prepares a hold at the known site that `seed` selects, or at any new one. Returns `false` if there is a hold.
    fn arm(&mut self, seed: u64) -> bool {
        let mut spared = self.of_recovery.clone();
        if !spared.is_empty() {
            spared.remove(seed as usize % spared.len());
        }
        let is_free = self.hold.is_none();
        self.hold.get_or_insert(Hold { spared, hit: None });
        is_free
    }
}

#[derive(Default)]
pub struct RecoveryCalls(VecMap<usize, NodeCalls>);

impl Engine {
    /// Notes that `process` is being killed.
    pub(super) fn note_crash(&mut self, process: usize) {
        let process = &self.processes[process];
        if !process.program.starts_with(COMMAND) {
            self.recovery_calls.0.entry(process.node).or_default().has_crashed = true;
        }
    }

    /// Reports that the caller is about to make `call` on `file`. Returns whether it must wait for a release.
    pub(crate) fn is_held_in_recovery(&mut self, c: Caller, call: &'static str, file: &Path) -> bool {
        let process = &self.processes[c.process];
        if self.is_outside(c.node) || process.program.starts_with(COMMAND) {
            return false;
        }
        let (calls, file) = (self.recovery_calls.0.entry(c.node).or_default(), file.to_string_lossy());
        let site = (call, general_name(&file));
        let is_of_recovery = calls.pass(&site);
        let Some(hold) = &mut calls.hold else { return false };
        if hold.hit.is_none() && is_of_recovery && !hold.spared.contains(&site) {
            hold.hit = Some((c.tid, json!({"call": call, "file": file, "pid": process.inner_id})));
        }
        hold.hit.as_ref().is_some_and(|(tid, _)| *tid == c.tid)
    }

    /// Handles the commands `hold-arm`, `hold-hit` and `hold-release`.
    pub(super) fn hold_command(&mut self, command: &Value) -> Result<Value, String> {
        let node = self.node(&command["node"])?;
        let calls = self.recovery_calls.0.entry(node).or_default();
        if command["do"] == "hold-arm" {
            return Ok(calls.arm(command["seed"].as_u64().ok_or("seed: expected an integer")?).into());
        }
        let (tid, call) = calls.hold.as_ref().and_then(|hold| hold.hit.clone()).unzip();
        if command["do"] == "hold-release" {
            calls.hold = None;
            if let Some(tid) = tid {
                self.retry_call(tid);
            }
        }
        Ok(call.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_call_that_is_new_after_a_crash_belongs_to_the_recovery() {
        let (mut calls, usual, new) = (NodeCalls::default(), ("remove", "lock".into()), ("rename", "lock".into()));
        assert!(!calls.pass(&usual));
        calls.has_crashed = true;
        assert_eq!([calls.pass(&usual), calls.pass(&new), calls.pass(&new)], [false, true, true]);
    }
}
