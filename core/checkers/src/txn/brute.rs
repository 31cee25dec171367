//! Brute-force search for a valid order of a few transactions.
use super::order_search::Isolation;
use super::reasoning::Member;
use crate::intern::FastSet;

/// The maximum number of states that the brute-force search explores.
const SITUATIONS_MAX: usize = 200_000;

/// Returns whether some order explains every read, or `None` if there are too many orders to try.
pub fn every_order(members: &[Member], precedes: impl Fn(usize, usize) -> bool, isolation: Isolation) -> Option<bool> {
    if members.len() > 32 {
        return None;
    }
    let mut keys: Vec<&str> = members.iter().flat_map(|member| &member.writes).map(|write| write.0).collect();
    keys.sort_unstable();
    keys.dedup();
    let count = members.len();
    let first =
        |txn: usize| (0..count).filter(|&other| precedes(other, txn)).fold(0u32, |mask, other| mask | 1 << other);
    let search = Search { members, keys: &keys, first: (0..count).map(first).collect(), isolation };
    let start = Situation { begun: 0, committed: 0, current: vec![None; keys.len()] };
    let (mut seen, mut waiting) = (FastSet::default(), vec![start]);
    while let Some(situation) = waiting.pop() {
        if situation.committed.count_ones() as usize == count {
            return Some(true);
        }
        if seen.len() > SITUATIONS_MAX {
            return None;
        }
        if seen.insert(situation.clone()) {
            waiting.extend((0..count).filter_map(|txn| search.next(&situation, txn)));
        }
    }
    Some(false)
}

/// A state of the search. `begun` and `committed` are bit sets of transactions. `current` holds the last committed
/// writer of each key.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Situation {
    begun: u32,
    committed: u32,
    current: Vec<Option<u32>>,
}

struct Search<'s, 'a> {
    members: &'s [Member<'a>],
    keys: &'s [&'a str],
    /// For each transaction, the set of transactions that must commit before it begins.
    first: Vec<u32>,
    isolation: Isolation,
}

impl Search<'_, '_> {
    /// Returns the state after a transaction's begin or commit, or `None` if that step cannot come next.
    fn next(&self, situation: &Situation, txn: usize) -> Option<Situation> {
        let mut next = situation.clone();
        if situation.begun >> txn & 1 == 0 {
            let open = situation.begun & !situation.committed;
            let is_ready = self.first[txn] & !situation.committed == 0;
            if !is_ready || !self.sees(situation, txn) || !self.may_begin(open, txn) {
                return None;
            }
            next.begun |= 1 << txn;
            return Some(next);
        }
        if situation.committed >> txn & 1 == 1 {
            return None;
        }
        next.committed |= 1 << txn;
        for (key, _) in &self.members[txn].writes {
            let at = self.keys.binary_search(key).ok()?;
            next.current[at] = Some(txn as u32);
        }
        Some(next)
    }

    fn may_begin(&self, open: u32, txn: usize) -> bool {
        let writes = &self.members[txn].writes;
        let conflicts = |&other: &usize| writes.iter().any(|write| self.members[other].wrote(write.0).is_some());
        match self.isolation {
            Isolation::Serializable => open == 0,
            Isolation::Snapshot => {
                !(0..self.members.len()).filter(|other| open >> other & 1 == 1).any(|other| conflicts(&other))
            }
        }
    }

    /// Returns whether a transaction's reads match the state `situation`. A read is ignored if its writer is not part
    /// of the search.
    fn sees(&self, situation: &Situation, txn: usize) -> bool {
        self.members[txn].reads.iter().all(|&(key, value)| {
            let writer = self.members.iter().position(|member| member.wrote(key) == Some(value));
            let current = self.keys.binary_search(&key).ok().and_then(|at| situation.current[at]);
            match writer {
                Some(writer) => current == Some(writer as u32),
                None => value != "null" || current.is_none(),
            }
        })
    }
}
