//! The timers of a TCP connection.
#![allow(dead_code)]
use crate::engine::world::World;

#[derive(Clone, Copy)]
pub enum Timer {}

impl World {
    pub fn fire_tcp_timer(&mut self, _socket: usize, timer: Timer) {
        match timer {}
    }
    /// Cuts a node off the network because it has lost power.
    pub fn power_off(&mut self, node: usize) {
        self.nodes[node].is_off = true;
    }
}
