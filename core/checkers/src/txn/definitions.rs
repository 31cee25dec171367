//! The definitions of the anomalies that are not cycles, as predicates on a few transactions.
use super::explain::{Evidence, Explainer};
use super::finding::Finding;
use super::raw_operations::RawTxn;
use super::versions::Assumptions;
use super::writers::Writers;
use crate::events::Events;

/// A finding to be confirmed: its key, its value and its witness transactions.
struct Claim<'c, 'a> {
    key: &'c str,
    value: &'c str,
    witness: &'c [RawTxn<'a>],
    writers: &'c Writers<'a>,
}

impl<E: Events> Explainer<'_, E> {
    /// Returns whether some of the witness transactions satisfy the anomaly's definition.
    pub fn shows(&self, finding: &Finding, witness: &[RawTxn], writers: &Writers) -> bool {
        let (key, value) = (self.txns.keys[finding.key as usize], self.value(finding));
        let claim = Claim { key, value, witness, writers };
        match finding.name {
            "thin-air" => writers.is_unwritten(key, value) && claim.is_seen(),
            "G1a" => claim.is_aborted_read(),
            "G1b" => claim.is_intermediate_read(),
            "internal" if self.is_lists() => claim.any_ok(|raw| raw.contradicts_its_list(key)),
            "internal" => claim.any_ok(|raw| raw.contradicts_its_register(key)),
            "missed-own-write" => claim.any_ok(|raw| raw.misses_own_write(key, self.is_lists())),
            "future-read" => claim.any_ok(|raw| raw.reads_future_write(key, value)),
            "dirty-update" => claim.is_dirty_update(),
            "duplicate-elements" => claim.any_ok(|raw| raw.reads(key).any(has_duplicate)),
            "incompatible-order" => claim.is_incompatible_order(),
            "lost-update" => claim.is_lost_update(),
            "cyclic-versions" => match self.evidence {
                Evidence::Registers { assume, .. } => self.is_cyclic(key, witness, assume),
                _ => false,
            },
            _ => false,
        }
    }

    /// Returns whether the assumptions in `assume` force a cycle among the versions of `key`. A version is considered
    /// only if a witness transaction read or wrote it.
    fn is_cyclic(&self, key: &str, witness: &[RawTxn], assume: Assumptions) -> bool {
        let mut before: Vec<(Option<&str>, Option<&str>)> = Vec::new();
        let touches = witness.iter().filter(|raw| !raw.is_failed);
        let touches: Vec<_> = touches.filter_map(|raw| Some((raw, raw.versions(key)?))).collect();
        for &(one, (first, last)) in &touches {
            before.extend([first, last].into_iter().filter(Option::is_some).map(|version| (None, version)));
            if assume.writes_follow_reads {
                before.push((first, last));
            }
            for &(other, (next, end)) in touches.iter().filter(|(other, _)| one.is_ok && other.txn != one.txn) {
                let in_process = || self.process_reason(one.txn, other.txn, ("", "")).is_some();
                let in_time = || self.realtime_reason(one.txn, other.txn, ("", "")).is_some();
                if assume.sequential_keys && in_process() || assume.linearizable_keys && in_time() {
                    before.extend([(first, next), (first, end), (last, next), (last, end)]);
                }
            }
        }
        before.retain(|(from, to)| from != to);
        // Repeatedly remove a version without predecessors. If any edge remains, no order exists.
        while let Some(&(from, _)) = before.iter().find(|edge| before.iter().all(|other| other.1 != edge.0)) {
            before.retain(|edge| edge.0 != from);
        }
        !before.is_empty()
    }
}

impl Claim<'_, '_> {
    fn any(&self, is_it: impl Fn(&RawTxn) -> bool) -> bool {
        self.witness.iter().any(is_it)
    }

    fn any_ok(&self, is_it: impl Fn(&RawTxn) -> bool) -> bool {
        self.any(|raw| raw.is_ok && is_it(raw))
    }

    fn is_seen(&self) -> bool {
        self.any_ok(|raw| raw.reads(self.key).any(|seen| seen.contains(&self.value)))
    }

    fn is_aborted_read(&self) -> bool {
        self.writers.only_failed(self.key, self.value)
            && self.is_seen()
            && self.any(|by| by.is_failed && by.wrote(self.key, self.value))
    }

    fn is_intermediate_read(&self) -> bool {
        self.any_ok(|reader| {
            reader.reads(self.key).any(|seen| seen.last() == Some(&self.value))
                && self.any(|by| by.txn != reader.txn && by.wrote_over(self.key, self.value))
        })
    }

    /// Returns whether a list shows a committed append after a failed append.
    fn is_dirty_update(&self) -> bool {
        let is_failed = |element: &&str| {
            self.any(|by| by.is_failed && by.wrote(self.key, element)) && self.writers.only_failed(self.key, element)
        };
        self.any_ok(|reader| {
            reader.reads(self.key).any(|seen| {
                let behind = seen.iter().position(is_failed).map_or(&[][..], |at| &seen[at..]);
                behind.iter().any(|element| self.any_ok(|by| by.wrote(self.key, element)))
            })
        })
    }

    /// Returns whether two reads disagree on the order of a list. Also returns true if a read shows one transaction's
    /// appends out of order.
    fn is_incompatible_order(&self) -> bool {
        let is_fork = |seen: &[&str], other: &[&str]| !seen.starts_with(other) && !other.starts_with(seen);
        self.any_ok(|one| {
            one.reads(self.key).any(|seen| {
                self.any_ok(|other| other.reads(self.key).any(|other| is_fork(seen, other)))
                    || self.any(|by| by.is_reversed_in(self.key, seen))
            })
        })
    }

    /// Returns whether two transactions read the same version of a key, and both then wrote that key.
    fn is_lost_update(&self) -> bool {
        let updated = |raw: &RawTxn| raw.updated(self.key, self.value);
        self.any_ok(|one| self.any_ok(|other| one.txn != other.txn && updated(one) && updated(other)))
    }
}

fn has_duplicate(seen: &[&str]) -> bool {
    seen.iter().enumerate().any(|(at, element)| seen[..at].contains(element))
}
