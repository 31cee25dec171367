//! Pipes that programs open by name.
#![allow(dead_code)]
use crate::engine::syscalls::{Answer, Caller};
use crate::engine::Engine;

impl Engine {
    /// Opens a pipe by name. Returns `None` if `name` is not a pipe.
    pub(in crate::engine::syscalls) fn open_pipe_by_name(
        &mut self,
        _: Caller,
        _: i32,
        _: &str,
        _: i32,
    ) -> Option<Answer> {
        None
    }
    pub(in crate::engine::syscalls) fn restore_placeholder(&mut self, _: Caller) {}
}
