//! Pure algorithms that check histories, independent of files, storage formats and Python. Callers pass operations as
//! intervals with interned values, and receive verdicts with the operations that prove them.
pub mod brute;
pub mod budget_sharing;
pub mod collections;
pub mod events;
pub mod fast_verdict;
pub mod initial;
pub mod intern;
pub mod json;
pub mod limits;
pub mod locks;
pub mod model;
pub mod models;
pub mod monitors;
pub mod objects;
mod parallel;
mod refusal;
pub mod register;
pub mod search;
pub mod sessions;
mod shrinking;
mod sorting;
pub mod txn;

#[cfg(test)]
#[path = "../tests/mod.rs"]
mod tests;
