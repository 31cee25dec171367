//! The entry points through which the rest of the engine reaches the disks.
#![allow(dead_code)]
use crate::engine::syscalls::{Answer, Caller, Outcome::Kernel};
use crate::engine::Engine;
use serde_json::Value;

impl Engine {
    /// Records the result of the last file call, and completes the disk work that is due.
    pub(crate) fn run_disks(&mut self) {}
    /// Returns whether thread `tid` waits for its disk. No signal interrupts such a wait.
    pub(crate) fn is_in_disk_wait(&self, _tid: i32) -> bool {
        false
    }
    /// Reports that the caller has sent data over the network to node `to`.
    pub(crate) fn has_sent(&mut self, _: Caller, _to: usize) {}
    /// Handles `sendfile` to a descriptor that is not a simulated object.
    pub(crate) fn copy_to_file(&mut self, _: Caller) -> Answer {
        Ok(Kernel)
    }
    /// Executes a command that concerns disks.
    pub(crate) fn disk_command(&mut self, command: &Value) -> Result<Value, String> {
        Err(format!("unknown command {}", command["do"]))
    }
}
