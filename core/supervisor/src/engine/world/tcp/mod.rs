//! TCP connections.
pub mod timers;
