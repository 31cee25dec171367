//! Independent confirmation of collection violations, directly from their definitions.
//!
//! A finding consists of a subject (an element, an identifier or a key) and a few *witness* operations that should
//! prove the finding. This module parses the witnesses again from the event text, without using the checkers' tables.
//! It then selects the witnesses that the anomaly's definition requires. For example, a lost element requires an add,
//! and a later read that does not contain the element. Other witnesses are dropped, so the reported proof is minimal.
//!
//! Some definitions depend on the whole history, for example "the element was never added". These use `Claim::of`,
//! which returns all operations that mention the element. If the element has a failed add, the proof includes one such
//! add, because a user would expect to see that add.
mod claim;
mod logs;
mod numbers;
mod queues;
mod sets;
mod writes;

pub use logs::log;
pub use numbers::{bank, counter, unique_ids};
pub use queues::queue;
pub use sets::{set_final, set_full};
pub use writes::{adya_g2, causal_reverse, long_fork};

#[cfg(test)]
mod tests;
