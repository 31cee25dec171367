//! Checkers for transactions on append-only lists and on read-write registers.
//!
//! The values determine the dependencies between transactions (Adya, "Weak Consistency", 1999; Kingsbury and Alvaro,
//! "Elle: inferring isolation anomalies from experimental observations", VLDB 2020). A cycle of dependencies is an
//! anomaly, and its class determines which isolation levels it violates.
mod append;
mod bipartite;
mod brute;
mod causal_past;
mod check;
mod components;
mod compressed_rows;
mod confirm;
mod cycle_class;
mod cycle_search;
mod cycles;
mod definitions;
mod explain;
mod finding;
mod graph;
mod history;
mod initial;
mod internal;
mod level;
mod order_search;
mod orders;
mod parser;
mod raw_operations;
mod reasoning;
mod reasons;
mod register;
mod sessions;
mod strong_levels;
mod unread_appends;
mod versions;
mod weak_levels;
mod write_index;
mod writers;

pub use check::{Bounds, REPORTED_MAX, Report, check_appends, check_registers};
pub use explain::{Anomaly, Step};
pub use initial::Emptied;
pub use level::{Family, Level};
pub use order_search::{Isolation, Order};
pub use versions::Assumptions;
pub use weak_levels::Weak;
