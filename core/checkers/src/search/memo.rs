//! The memo of configurations that were explored without success.
//!
//! A configuration is a set of linearized operations and a state. Earlier tools store the set itself, in n bits per
//! entry. This memo gives every operation a random 128-bit number and represents a set by the XOR of its members'
//! numbers. The XOR is updated in one step and takes 16 bytes. Among a billion configurations, the probability of a
//! collision is 10^-21.
//!
//! For some types (counters, sets, permits), the set of linearized operations determines the state. The fingerprint
//! includes the state even then. Omitting the state would save one XOR but no memory, because the memo would have the
//! same entries. It would also be incorrect in the search of a time window. That search starts from an unknown state,
//! which the reads then determine.
use crate::intern::{FastMap, map_bytes};

/// Hashes `item` and `seed` to a pseudorandom 128-bit number.
pub fn fingerprint(seed: u64, item: u64) -> u128 {
    let low = mix(seed ^ item.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let high = mix(low ^ seed.rotate_left(32) ^ item.wrapping_mul(0xd6e8_feb8_6659_fd93));
    u128::from(high) << 64 | u128::from(low)
}

fn mix(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// A hash set of fingerprints. It uses open addressing, is at most three quarters full, and allocates memory on the
/// first insertion.
#[derive(Default)]
struct Fingerprints {
    slots: Vec<u128>,
    len: usize,
}

const EMPTY: u128 = 0;
/// The initial table size. Most searches for a proof visit only a few configurations.
const SLOTS_MIN: usize = 1 << 6;
/// The largest hash table that keeps its allocation when it is cleared.
const SLOTS_KEPT_MAX: usize = 1 << 10;

impl Fingerprints {
    fn slot(&self, key: u128) -> usize {
        let mask = self.slots.len() - 1;
        let mut at = key as usize & mask;
        while self.slots[at] != EMPTY && self.slots[at] != key {
            at = (at + 1) & mask;
        }
        at
    }

    fn contains(&self, key: u128) -> bool {
        self.len > 0 && self.slots[self.slot(key)] == key
    }

    /// Inserts a key. Returns false if it was already present.
    fn insert(&mut self, key: u128) -> bool {
        if self.slots.is_empty() {
            self.slots.resize(SLOTS_MIN, EMPTY);
        }
        let at = self.slot(key);
        if self.slots[at] == key {
            return false;
        }
        self.slots[at] = key;
        self.len += 1;
        if self.len * 4 > self.slots.len() * 3 {
            self.grow();
        }
        true
    }

    fn clear(&mut self) {
        if self.slots.len() > SLOTS_KEPT_MAX {
            self.slots = Vec::new();
        } else if self.len > 0 {
            self.slots.fill(EMPTY);
        }
        self.len = 0;
    }

    fn grow(&mut self) {
        let bigger = vec![EMPTY; self.slots.len() * 2];
        for key in std::mem::replace(&mut self.slots, bigger) {
            if key != EMPTY {
                let at = self.slot(key);
                self.slots[at] = key;
            }
        }
    }
}

/// The number of linearized operations in each class of interchangeable crashed operations.
pub type Used = [u32];

/// The configurations that the search has found to be dead ends. A configuration is a set of linearized operations and
/// a state.
///
/// The fingerprint of a configuration does not cover crashed operations. Instead, each fingerprint maps to `Used`
/// counts, which record how many crashed operations the search had used when it failed. The search would also fail with
/// higher counts, so only the minimal counts are stored.
#[derive(Default)]
pub struct Memo {
    unspent: Fingerprints,
    spent: FastMap<u128, Vec<Box<Used>>>,
    spent_bytes: usize,
}

/// The maximum number of `Used` vectors stored per fingerprint. With more, the comparisons would cost more time than
/// the memo saves.
///
/// The limit does not affect correctness, because a configuration that is not recorded is searched again. The search
/// terminates even without a memo, because every choice linearizes one more operation.
const ANTICHAIN_MAX: usize = 64;
/// The memory overhead of one `Used` vector. The estimate assumes that the enclosing list is half full.
const ENTRY_BYTES: usize = 56;

/// Returns whether each count in `used` is at least as high as the corresponding count in `other`.
fn at_least(used: &Used, other: &Used) -> bool {
    used.iter().zip(other).all(|(used, other)| used >= other)
}

impl Memo {
    /// Returns whether a configuration is a known dead end (see `insert`).
    pub fn contains(&self, key: u128, used: &Used) -> bool {
        let key = key.max(1);
        let is_covered = |spendings: &Vec<Box<Used>>| spendings.iter().any(|known| at_least(used, known));
        self.unspent.contains(key) || self.spent.get(&key).is_some_and(is_covered)
    }

    /// Records a dead end. Returns false if it is already known. This is the case if `key` was already
    /// recorded, and each count in `used` is at least as high as the corresponding count in that record.
    pub fn insert(&mut self, key: u128, used: &Used) -> bool {
        let key = key.max(1);
        if used.iter().all(|&count| count == 0) {
            return self.unspent.insert(key);
        }
        if self.unspent.contains(key) {
            return false;
        }
        let spendings = self.spent.entry(key).or_default();
        if spendings.iter().any(|known| at_least(used, known)) {
            return false;
        }
        let (before, bytes) = (spendings.len(), size_of_val(used) + ENTRY_BYTES);
        spendings.retain(|known| !at_least(known, used));
        self.spent_bytes -= (before - spendings.len()) * bytes;
        if spendings.len() < ANTICHAIN_MAX {
            spendings.push(used.into());
            self.spent_bytes += bytes;
        }
        true
    }

    /// Returns how many fingerprints were recorded after the search had linearized a crashed operation.
    pub fn spendings(&self) -> usize {
        self.spent.len()
    }

    /// Estimates the memory of the memo in bytes. If a table is about to grow, the estimate includes both the old table
    /// and the new one.
    pub fn bytes(&self) -> usize {
        let slots = self.unspent.slots.len();
        let grows_soon = self.unspent.len * 8 > slots * 5;
        slots * size_of::<u128>() * if grows_soon { 3 } else { 1 } + map_bytes(&self.spent) + self.spent_bytes
    }

    /// Removes all entries, and retains the allocation only if it is small.
    pub fn clear(&mut self) {
        self.unspent.clear();
        if self.spent.capacity() > SLOTS_KEPT_MAX {
            self.spent = FastMap::default();
        } else if !self.spent.is_empty() {
            self.spent.clear();
        }
        self.spent_bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_failed_spending_dominates_is_known() {
        let mut memo = Memo::default();
        assert!(memo.insert(7, &[1, 0]));
        assert!(!memo.insert(7, &[2, 1]), "spent more");
        assert!(memo.insert(7, &[0, 5]), "spent others");
        assert!(memo.insert(8, &[2, 1]), "elsewhere");
        assert!(memo.insert(7, &[0, 0]), "spent nothing");
        assert!(!memo.insert(7, &[0, 1]));
    }

    #[test]
    fn a_full_antichain_forgets_and_never_claims_what_it_was_not_told() {
        let mut memo = Memo::default();
        let most = ANTICHAIN_MAX as u32 * 2;
        for one in 0..most {
            assert!(memo.insert(7, &[one, most - one]), "incomparable with all before");
        }
        let bytes = memo.bytes();
        assert!(memo.insert(7, &[most, 0]), "not kept");
        assert!(memo.insert(7, &[most, 0]), "so not known the second time either");
        assert!(!memo.insert(7, &[1, most]), "kept ones still count");
        assert_eq!(memo.bytes(), bytes);
    }
}
