//! Checkers for collections and applications that need only one pass over a history, or one sort.
//!
//! These checkers do not search for an order of all operations. Each looks for a few operations that no order can
//! explain. A failed operation did not happen. An indeterminate operation may or may not have happened, so a violation
//! is reported only if it exists in both cases. Events with equal timestamps are concurrent. If operations have keys,
//! each key is checked as a separate object.
mod adya;
mod bank;
mod causal_reverse;
mod confirm;
mod counter;
mod elements;
mod log;
mod log_files;
mod long_fork;
mod object;
mod queue;
mod report;
mod scan;
mod set_final;
mod set_full;
mod unique_ids;

pub use adya::check_adya_g2;
pub use bank::{Bank, check_bank};
pub use causal_reverse::check_causal_reverse;
pub use counter::check_counter;
pub use log::{CaughtUp, LogOptions, check_log};
pub use log_files::{Hit, Patterns, Scan};
pub use long_fork::check_long_fork;
pub use queue::check_total_queue;
pub use report::{Finding, Report, quantiles};
pub use set_final::check_set;
pub use set_full::check_set_full;
pub use unique_ids::check_unique_ids;
