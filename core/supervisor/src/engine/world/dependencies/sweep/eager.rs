//! Decides the first hits of an eager sweep, which has too little time to wait for each pair's turn.
//!
//! A kind that changes data or is rare is hit at its first request, because a recovery or a command may not send a
//! second one. It gets the two behaviours after which a request takes effect although it seemed to fail.
use super::Behaviour::{self, HoldRequest, LoseReply};
use crate::engine::collections::VecMap;

/// The number of hits that may follow each other at once. The steps of a workflow or a recovery come within moments.
const BURST: u64 = 8;

#[derive(Default)]
struct Progress {
    hits: u64,
    was_hit: bool,
}

pub struct EagerChooser {
    /// The mean time between two hits after a burst.
    interval: u64,
    /// The time from which a whole burst is possible again.
    rested_at: u64,
    /// By the index of the kind.
    kinds: VecMap<usize, Progress>,
}

impl EagerChooser {
    pub fn new(interval: u64) -> Self {
        EagerChooser { interval, rested_at: 0, kinds: VecMap::new() }
    }

    /// Returns the behaviour to apply to a request of a kind that is owed `owed` hits in all, if any.
    /// `pairs` has the tries of each possible behaviour.
    pub fn choose(&mut self, kind: usize, owed: u64, pairs: &[(Behaviour, u64)], now: u64) -> Option<Behaviour> {
        let progress = self.kinds.entry(kind).or_default();
        // The request after a hit may be a retry, whose effect must show.
        if std::mem::take(&mut progress.was_hit) || progress.hits >= owed {
            return None;
        }
        // Half of a burst is kept for the kinds that are yet to appear.
        let burst = if progress.hits == 0 { BURST } else { BURST / 2 };
        if self.rested_at >= now + burst * self.interval {
            return None;
        }
        let likely = pairs.iter().filter(|(behaviour, _)| matches!(behaviour, HoldRequest | LoseReply));
        let (behaviour, _) = likely.min_by_key(|(behaviour, tries)| (*tries, *behaviour != HoldRequest))?;
        *progress = Progress { hits: progress.hits + 1, was_hit: true };
        self.rested_at = self.rested_at.max(now) + self.interval;
        Some(*behaviour)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::clock::SECOND;

    const UNTRIED: [(Behaviour, u64); 3] = [(Behaviour::LoseRequest, 0), (LoseReply, 0), (HoldRequest, 0)];

    #[test]
    fn a_first_request_is_held_and_its_retry_passes() {
        let mut chooser = EagerChooser::new(SECOND);
        let held = [(LoseReply, 0), (HoldRequest, 1)];
        assert!(chooser.choose(0, 2, &UNTRIED, 0) == Some(HoldRequest));
        let later = [0; 4].map(|now| chooser.choose(0, 2, &held, now));
        assert!(later == [None, Some(LoseReply), None, None]);
    }

    #[test]
    fn repetitions_leave_hits_for_new_kinds() {
        let mut chooser = EagerChooser::new(SECOND);
        let repeated = (0..100).filter_map(|_| chooser.choose(0, 100, &UNTRIED, 0)).count();
        let new = (1..100).filter_map(|kind| chooser.choose(kind, 1, &UNTRIED, 0)).count();
        assert_eq!((repeated, new), (4, 4));
        assert!(chooser.choose(100, 1, &UNTRIED, SECOND).is_some());
    }
}
