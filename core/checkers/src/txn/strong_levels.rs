//! Exact checks of serializability and snapshot isolation for transactions on registers. A violation comes with a
//! proof.
use super::explain::{Anomaly, Explainer};
use super::history::{NONE, Txns};
use super::order_search::{Answer, Effort, Facts, Isolation, Order, Problem, minimal, solve};
use super::orders::Orders;
use super::register::Registers;
use crate::events::Events;

pub enum Strong {
    Holds,
    /// No valid order exists. Holds the proof, or `None` if the independent check could not confirm the violation.
    Broken(Option<Anomaly>),
    Open(String),
}

/// Decides whether some order of the transactions explains the reads and respects `order`.
pub fn decide<E: Events>(
    explainer: &Explainer<E>,
    facts: &Facts,
    isolation: Isolation,
    order: Order,
    effort: &Effort,
) -> Strong {
    if order == Order::Nothing {
        return without_sessions(explainer, facts, isolation, effort);
    }
    match solve(&Problem::new(facts, &facts.members, order, isolation), effort) {
        Answer::Order => Strong::Holds,
        Answer::Open(why) => Strong::Open(why),
        Answer::NoOrder => {
            let members = minimal(facts, &facts.members, order, isolation, effort);
            Strong::Broken(explainer.no_order(&members, order, isolation))
        }
    }
}

/// Checks an isolation level that does not require session order.
///
/// The search needs far less memory with session order, so it first looks for an order that respects sessions. Such an
/// order also satisfies the level. If there is no such order, the history is reduced to a few transactions that show
/// why. These transactions usually have no valid order even without sessions, which proves a violation. Otherwise, the
/// whole history is searched again without session order.
fn without_sessions<E: Events>(
    explainer: &Explainer<E>,
    facts: &Facts,
    isolation: Isolation,
    effort: &Effort,
) -> Strong {
    let solve = |members: &[u32], order| solve(&Problem::new(facts, members, order, isolation), effort);
    let mut members = facts.members.clone();
    match solve(&members, Order::Sessions) {
        Answer::Order => return Strong::Holds,
        Answer::NoOrder => members = minimal(facts, &members, Order::Sessions, isolation, effort),
        Answer::Open(_) => {}
    }
    if members.len() == facts.members.len() || solve(&members, Order::Nothing) != Answer::NoOrder {
        members.clone_from(&facts.members);
        match solve(&members, Order::Nothing) {
            Answer::Order => return Strong::Holds,
            Answer::Open(why) => return Strong::Open(why),
            Answer::NoOrder => {}
        }
    }
    let members = minimal(facts, &members, Order::Nothing, isolation, effort);
    Strong::Broken(explainer.no_order(&members, Order::Nothing, isolation))
}

/// Builds the input of the search for a transaction order.
///
/// Completion rows serve as timing estimates only if at least one transaction began after another transaction ended.
pub fn facts(events: &impl Events, txns: &Txns, registers: &Registers, orders: &Orders) -> Facts {
    let has_order = orders.start.iter().any(|&start| start != NONE);
    let ended = |&row: &u32| events.partner(row as usize).map_or(NONE, |row| row as u32);
    let ended = has_order.then(|| txns.invoke.iter().map(ended).collect());
    let processes: Vec<i64> = txns.invoke.iter().map(|&row| events.process(row as usize)).collect();
    Facts::of_registers(txns, registers, orders, &processes, ended)
}
