//! Finds out why the search cannot extend its order of transactions.
//!
//! A chain is a sequence of transactions in a fixed order. Each blocked chain waits for other chains, and a cycle of
//! such waits is a deadlock.
use std::collections::VecDeque;

use super::choices::Choice;

/// A reason why a chain of transactions is blocked: it waits for `chain` to advance.
///
/// If the search caused the wait by choosing an order for two writers, `choice` holds that order.
#[derive(Clone, Copy)]
pub struct Wait {
    pub chain: u32,
    pub choice: Option<Choice>,
}

/// For each blocked chain, finds a deadlock that involves the chain. Returns each deadlock as a sorted list of the
/// choices that cause it.
///
/// Prefers deadlocks with few choices. Omits duplicate lists, and lists that are much longer than the shortest list.
pub fn wait_cycles(waits: &[Vec<Wait>]) -> Vec<Vec<Choice>> {
    let mut found: Vec<Vec<Choice>> = Vec::new();
    for start in (0..waits.len() as u32).filter(|&chain| !waits[chain as usize].is_empty()) {
        if let Some(mut choices) = wait_cycle(waits, start) {
            choices.sort_unstable();
            choices.dedup();
            if !found.contains(&choices) {
                found.push(choices);
            }
        }
    }
    // Long clauses prune little, and every clause is scanned at every dead end.
    let least = found.iter().map(Vec::len).min().unwrap_or(0);
    found.retain(|choices| choices.len() <= least + LONGER_MAX);
    found
}

/// A deadlock is discarded if it has more than this many extra choices, compared with the deadlock that has the fewest.
const LONGER_MAX: usize = 1;

/// Finds a deadlock that involves the chain `start`, and returns the choices that cause the deadlock. The search is
/// breadth-first, so it finds the deadlock with the fewest choices.
fn wait_cycle(waits: &[Vec<Wait>], start: u32) -> Option<Vec<Choice>> {
    let mut distance = vec![u32::MAX; waits.len()];
    let mut from: Vec<Option<(u32, Option<Choice>)>> = vec![None; waits.len()];
    let mut is_done = vec![false; waits.len()];
    let mut queue = VecDeque::from([(0u32, start)]);
    let mut best: Option<(u32, u32, Option<Choice>)> = None;
    while let Some((steps, chain)) = queue.pop_front() {
        if std::mem::replace(&mut is_done[chain as usize], true) {
            continue;
        }
        for &Wait { chain: next, choice } in &waits[chain as usize] {
            let steps = steps + u32::from(choice.is_some());
            if next == start {
                if best.is_none_or(|best| steps < best.0) {
                    best = Some((steps, chain, choice));
                }
            } else if steps < distance[next as usize] {
                distance[next as usize] = steps;
                from[next as usize] = Some((chain, choice));
                if choice.is_some() {
                    queue.push_back((steps, next));
                } else {
                    queue.push_front((steps, next));
                }
            }
        }
    }
    let (_, mut chain, choice) = best?;
    let mut choices: Vec<Choice> = choice.into_iter().collect();
    while chain != start {
        let (before, choice) = from[chain as usize]?;
        choices.extend(choice);
        chain = before;
    }
    Some(choices)
}
