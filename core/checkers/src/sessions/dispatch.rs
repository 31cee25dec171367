//! Chooses the algorithm for each guarantee.
use super::answer::{Guarantee, Outcome};
use super::history::SessionHistory;
use super::{guarantees, sequential, views};
use crate::limits::Limits;

pub fn judge(history: &SessionHistory, guarantee: Guarantee, limits: Limits) -> Outcome {
    // Vector clocks take one number per event and session, and twice that while they are recomputed.
    if history.events.len() * history.sessions.len() * 8 > limits.memory_bytes {
        return Outcome::OutOfBudget;
    }
    match guarantee {
        Guarantee::Sequential => sequential::judge(history, limits),
        Guarantee::Causal | Guarantee::Pram => views::each(history, guarantee == Guarantee::Causal, limits),
        _ => guarantees::judge(history, guarantee),
    }
}
