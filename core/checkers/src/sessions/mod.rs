//! Checkers for register consistency models that are weaker than linearizability: sequential consistency, causal
//! memory, PRAM and the session guarantees.
//!
//! A *session* is the sequence of operations of one process. Written values are distinct, so each read identifies the
//! write that it saw. Most of these models can therefore be decided in polynomial time: a model is violated if and only
//! if the orderings that it requires form a cycle. The predecessors of an event are stored as a vector clock, with one
//! number per session.
//!
//! - *Session guarantees* (Terry et al., PDIS 1994): a session's view of a key never contradicts its earlier reads
//!   (monotonic reads), its own writes (read your writes), the order of other sessions' writes (monotonic writes), or
//!   the reads that preceded those writes (writes follow reads).
//! - *PRAM*: each session sees all writes in an order consistent with every program order (Lipton and Sandberg, 1988).
//! - *Causal memory*: each session sees all writes in an order consistent with causality (Ahamad et al., 1995). It is
//!   decided by the patterns of Bouajjani, Enea, Guerraoui and Hamza, "On verifying causal consistency" (POPL 2017).
//! - *Sequential*: all sessions see the same order. This is NP-complete even with distinct values (Gibbons and Korach,
//!   1997). A search over the order of writes decides it, unless the budget runs out.
mod answer;
mod dispatch;
mod guarantees;
mod history;
mod order;
mod proof;
mod sequential;
mod shrink;
mod views;

pub use answer::{Guarantee, Outcome, Reason};
pub use dispatch::judge;
pub use history::{Event, Obstacle, SessionHistory};
pub use proof::{EVENTS_MAX, Proof, holds, is_from_nowhere, prove};
