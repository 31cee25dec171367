//! Tests of the public interface. They are a module of the crate, so that `cargo test` compiles the crate only once.
//!
//! Randomized tests run a fraction of their cases unless `SPLITBRAIN_TEST_LONG=1` is set; see `common::scaled`.
//! Set `CARGO_PROFILE_DEV_OPT_LEVEL=1` for such a run; for the default run, optimization costs more than it saves.
mod budgets;
mod collections;
mod collections_counters;
mod collections_forks;
mod collections_logs;
mod collections_queues;
mod collections_sets;
mod common;
mod crashes;
mod denied;
mod equal_times;
mod initial;
mod long;
mod lost_writes;
mod models;
mod monitors;
mod online;
mod registers;
mod search;
mod sessions;
mod staleness;
mod takers;
mod txn;
mod txn_levels;
mod txn_lists;
mod txn_registers;
mod txn_simulated;
mod txn_witnesses;
mod versions;
mod zones;
