//! Integration tests that require installed databases or language runtimes. Run them with `cargo test --test system`.
#[path = "../support/power_cycles.rs"]
mod power_cycles;
#[path = "../support/mod.rs"]
mod support;

mod databases;
mod ext4;
mod runtimes;
