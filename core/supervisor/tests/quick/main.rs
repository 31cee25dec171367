//! Integration tests that require only a C compiler, `sh` and `python3`. They share one binary to save link time.
#[path = "../support/mod.rs"]
mod support;

mod cleanup;
mod cpu;
mod determinism;
mod faults;
mod isolation;
mod kernel;
mod machine;
mod probe;
