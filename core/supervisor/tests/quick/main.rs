//! Integration tests that require only a C compiler, `sh` and `python3`. They share one binary to save link time.
#[path = "../support/power_cycles.rs"]
mod power_cycles;
#[path = "../support/mod.rs"]
mod support;

mod calibration;
mod cleanup;
mod cpu;
mod determinism;
mod disks;
mod faults;
mod files;
mod isolation;
mod kernel;
mod machine;
mod network;
mod noise;
mod probe;
mod sanitizers;
