//! The exact check for registers: a search for an order of transactions that explains every read.
//!
//! A read identifies the write that it saw, but not the order of the other writes. Checking serializability or snapshot
//! isolation therefore requires finding an order of each key's writers. This is NP-complete (Papadimitriou, "The
//! serializability of concurrent database updates", 1979), but nearly always easy in practice.
//!
//! For most pairs of writers, only one order is possible, and `saturation` derives it. `schedule` chooses an order for
//! the remaining pairs, guided by the history's timing. When the schedule gets stuck (a *dead end*), `choices` records
//! the combination of choices that caused this. `replay` verifies a complete order against the definition of the level.
//! If no order exists, `minimal` extracts a few transactions that prove it.
mod choices;
mod clocks;
mod deadlines;
mod deadlocks;
mod facts;
mod greedy;
mod insertion;
mod latest_writers;
mod minimal;
mod problem;
mod replay;
mod saturation;
mod schedule;

use std::time::Instant;

pub use choices::{Choice, Choices};
use clocks::Clocks;
pub use facts::{Facts, Order};
pub use greedy::is_strict;
pub use minimal::{minimal, reduced};
pub use problem::{Isolation, Problem};
use saturation::{Contradiction, Saturated, Saturation};
use schedule::{Schedule, Search};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    Order,
    NoOrder,
    /// The budget ran out. The text describes the progress made.
    Open(String),
}

#[derive(Clone, Copy, Debug)]
pub struct Effort {
    pub deadline: Instant,
    pub memory_bytes: usize,
}

/// When a pass adds fewer than this many edges per transaction, the search stops deriving edges and tries to build an
/// order.
const MUCH: f64 = 0.3;

/// The number of dead ends allowed in the first attempt to build an order. After that, the search derives more edges.
const DEAD_ENDS: usize = 1_000;

/// Searches until it finds an order, proves that none exists, or exhausts the budget.
pub fn solve(problem: &Problem, effort: &Effort) -> Answer {
    if insertion::order(problem).is_some_and(|order| replay::is_order(problem, &order)) {
        return Answer::Order;
    }
    if 2 * Clocks::bytes(problem) > effort.memory_bytes {
        return Answer::Open(format!(
            "out of memory while searching for an order of {} transactions",
            problem.len() - 1
        ));
    }
    match search(problem, effort) {
        Ok(Search::Order(order)) if replay::is_order(problem, &order) => Answer::Order,
        Ok(Search::Order(_)) => Answer::Open("the order that was found does not explain every read".to_owned()),
        Ok(Search::Impossible) | Err(Contradiction) => Answer::NoOrder,
        Ok(Search::Open(placed)) => {
            Answer::Open(format!("out of time after ordering {placed} of {} transactions", problem.len() - 1))
        }
    }
}

fn search(problem: &Problem, effort: &Effort) -> Result<Search, Contradiction> {
    let mut saturation = Saturation::new(problem)?;
    let mut tried = 0;
    if let Saturated::Mostly = saturation.run(MUCH, effort.deadline)? {
        let began = Instant::now();
        let deadline = effort.deadline.min(began + std::time::Duration::from_secs(1));
        match Schedule::new(problem, &saturation.clocks, &deadlines::due(&saturation)).run(DEAD_ENDS, deadline) {
            Search::Open(placed) => tried = placed,
            found => return Ok(found),
        }
        saturation.run(0.0, effort.deadline)?;
    }
    if Instant::now() > effort.deadline {
        return Ok(Search::Open(tried));
    }
    Ok(Schedule::new(problem, &saturation.clocks, &deadlines::due(&saturation)).run(usize::MAX, effort.deadline))
}
