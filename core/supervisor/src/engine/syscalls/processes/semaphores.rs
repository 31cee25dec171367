//! System V semaphores.
#![allow(dead_code)]

/// The semaphore sets of all nodes.
#[derive(Default)]
pub struct Semaphores;
