//! Integration tests that require installed databases or language runtimes. Run them with `cargo test --test system`.
#[path = "../support/mod.rs"]
mod support;
#[path = "../support/power_cycles.rs"]
mod power_cycles;

mod databases;
mod ext4;
mod runtimes;
