//! Tests the checker of transactions on registers against oracles that try every order.

use crate::events::Kind;
use crate::tests::common::scaled;
use crate::tests::txn::{
    DEMANDS, Demand, Mop, Random, Txn, breaks, is_serializable, is_snapshot_isolated, lists, old_snapshots,
    random_txns, registers, show,
};
use crate::txn::{Assumptions, Family, Level, Order, Report, Weak};

const NOTHING: Assumptions =
    Assumptions { writes_follow_reads: false, sequential_keys: false, linearizable_keys: false };

/// Without the order of versions answers are incomplete, but what is found is there.
#[test]
fn whatever_is_found_is_there() {
    let mut random = Random(21);
    let (mut found, mut missed) = (0, 0);
    for case in 0..scaled(200_000) {
        let txns = random_txns(&mut random, 5, false);
        let report = registers(&txns, NOTHING, None);
        for demand in DEMANDS {
            let is_broken = !is_serializable(&txns, false, demand);
            let is_found = breaks(&report, demand, false);
            assert!(is_broken || !is_found, "case {case}, {demand:?}: {:?} in {}", report.counts, show(&txns));
            assert!(
                !breaks(&report, demand, true) || !is_snapshot_isolated(&txns, false, demand),
                "case {case}, {demand:?} SI: {:?} in {}",
                report.counts,
                show(&txns)
            );
            found += u32::from(is_found);
            missed += u32::from(is_broken && !is_found);
        }
    }
    assert!(found > missed * 2, "{found} found, {missed} missed");
}

/// A strictly serializable history fulfils every assumption, so none may turn up anything in it.
#[test]
fn assumptions_that_hold_find_nothing() {
    let mut random = Random(22);
    let mut found = [0u32; 8];
    for case in 0..scaled(200_000) {
        let txns = random_txns(&mut random, 6, false);
        let is_broken = !is_serializable(&txns, false, Demand::RealTime);
        for (set, found) in found.iter_mut().enumerate() {
            let assume = Assumptions {
                writes_follow_reads: set & 1 != 0,
                sequential_keys: set & 2 != 0,
                linearizable_keys: set & 4 != 0,
            };
            let report = registers(&txns, assume, None);
            let is_found = breaks(&report, Demand::RealTime, false);
            assert!(is_broken || !is_found, "case {case}, {assume:?}: {:?} in {}", report.counts, show(&txns));
            *found += u32::from(is_found);
        }
    }
    assert!(found[0] < found[1] && found[0] < found[2] && found[2] < found[4] && found[4] <= found[7], "{found:?}");
}

/// Every order of transactions, by the axioms of the level.
fn holds(txns: &[Txn], level: Weak, demand: Demand, is_lists: bool) -> bool {
    let nodes: Vec<&Txn> = txns.iter().filter(|txn| matters(txns, txn)).collect();
    let reads: Vec<Vec<(usize, Option<usize>)>> = nodes.iter().map(|txn| read_from(&nodes, txn, is_lists)).collect();
    let count = nodes.len();
    let mut direct = vec![vec![false; count]; count];
    for (b, reads) in reads.iter().enumerate() {
        for a in 0..count {
            direct[a][b] = a != b && crate::tests::txn::precedes(nodes[a], nodes[b], demand)
                || reads.iter().any(|&(_, from)| from == Some(a) && a != b);
        }
    }
    let mut reach = direct.clone();
    for via in 0..count {
        for a in 0..count {
            for b in 0..count {
                reach[a][b] |= reach[a][via] && reach[via][b];
            }
        }
    }
    let mut before = direct.clone();
    if is_lists {
        shown(&nodes, &mut before);
    }
    for (t3, reads) in reads.iter().enumerate() {
        for (at, &(key, t1)) in reads.iter().enumerate() {
            for t2 in (0..count).filter(|&t2| Some(t2) != t1 && t2 != t3 && writes(nodes[t2], key)) {
                let is_aware = match level {
                    Weak::MonotonicAtomicView => reads[..at].iter().any(|&(_, from)| from == Some(t2)),
                    Weak::ReadAtomic => direct[t2][t3],
                    Weak::Causal => reach[t2][t3],
                };
                match t1 {
                    None if is_aware => return false,
                    Some(t1) if is_aware => before[t2][t1] = true,
                    _ => {}
                }
            }
        }
    }
    fn order(before: &[Vec<bool>], left: u32) -> bool {
        let open = |i: usize| left >> i & 1 == 1;
        left == 0
            || (0..before.len()).any(|i| {
                open(i) && (0..before.len()).all(|j| !open(j) || !before[j][i]) && order(before, left & !(1 << i))
            })
    }
    order(&before, (1 << count) - 1)
}

fn writes(txn: &Txn, key: usize) -> bool {
    txn.mops.iter().any(|mop| matches!(mop, Mop::Write(of, _) if *of == key))
}

fn wrote(txn: &Txn, key: usize, value: u32) -> bool {
    txn.mops.contains(&Mop::Write(key, value))
}

fn matters(txns: &[Txn], txn: &Txn) -> bool {
    let is_seen = |key: usize, value: u32| {
        let reads = |mop: &Mop| matches!(mop, Mop::Read(of, seen) if *of == key && seen.contains(&value));
        txns.iter().any(|other| other.kind == Kind::Ok && other.mops.iter().any(reads))
    };
    let seen = |mop: &Mop| matches!(mop, Mop::Write(key, value) if is_seen(*key, *value));
    txn.kind == Kind::Ok || txn.kind == Kind::Info && txn.mops.iter().any(seen)
}

/// What a transaction read from others: key and writer, `None` for the initial state.
fn read_from(nodes: &[&Txn], txn: &Txn, is_lists: bool) -> Vec<(usize, Option<usize>)> {
    let mut reads = Vec::new();
    for (at, mop) in txn.mops.iter().enumerate().filter(|_| txn.kind == Kind::Ok) {
        let Mop::Read(key, seen) = mop else { continue };
        let own_writes = txn.mops[..at].iter().filter(|mop| matches!(mop, Mop::Write(of, _) if of == key)).count();
        if own_writes > 0 && !is_lists {
            continue;
        }
        // Unlike a register, a list still shows the version below the transaction's own elements.
        match seen.iter().nth_back(own_writes) {
            None => reads.push((*key, None)),
            Some(&value) => {
                let from = nodes.iter().position(|other| wrote(other, *key, value));
                reads.extend(from.filter(|&from| !std::ptr::eq(nodes[from], txn)).map(|from| (*key, Some(from))));
            }
        }
    }
    reads
}

/// Lists show in which order they were written; what nobody saw was appended last.
fn shown(nodes: &[&Txn], before: &mut [Vec<bool>]) {
    for key in 0..crate::tests::txn::KEYS_MAX {
        let lists =
            nodes.iter().filter(|txn| txn.kind == Kind::Ok).flat_map(|txn| &txn.mops).filter_map(|mop| match mop {
                Mop::Read(of, seen) if *of == key => Some(seen),
                _ => None,
            });
        let longest = lists.max_by_key(|seen| seen.len()).cloned().unwrap_or_default();
        let place = |txn: &Txn| {
            let written = txn.mops.iter().filter_map(|mop| match mop {
                Mop::Write(of, value) if *of == key => Some(*value),
                _ => None,
            });
            written.map(|value| longest.iter().position(|&seen| seen == value).unwrap_or(usize::MAX)).min()
        };
        for (a, one) in nodes.iter().enumerate() {
            for (b, other) in nodes.iter().enumerate().filter(|&(b, _)| a != b) {
                before[a][b] |= matches!((place(one), place(other)), (Some(one), Some(other)) if one < other);
            }
        }
    }
}

fn axioms_broken(report: &Report) -> bool {
    const NAMES: [&str; 4] = ["non-monotonic-read", "fractured-read", "causality-violation", "happens-before-cycle"];
    report.counts.iter().any(|(name, _)| NAMES.contains(&name.trim_end_matches("-process")))
}

/// Dependencies alone, and what is no cycle at all, break levels by themselves.
fn is_undisturbed(report: &Report) -> bool {
    report.counts.iter().all(|(name, _)| {
        let is_cycle = name.starts_with("G-") || name.starts_with("G2");
        is_cycle
            || ["lost-update", "non-mono", "fractured", "causality", "happens"].iter().any(|of| name.starts_with(of))
    })
}

fn weak_levels_agree(seed: u64, is_lists: bool) {
    let mut random = Random(seed);
    let levels = [Weak::MonotonicAtomicView, Weak::ReadAtomic, Weak::Causal];
    let mut broken = [0u32; 6];
    for case in 0..scaled(100_000) {
        let txns = match case % 4 {
            0 => random_txns(&mut random, 6, is_lists),
            _ => old_snapshots(&mut random, is_lists, 30),
        };
        for (at, order) in [Order::Nothing, Order::Sessions].into_iter().enumerate() {
            for (family, &level) in levels.iter().enumerate() {
                let asked = Some(Level { family: Family::Weak(level), order });
                let report = if is_lists { lists(&txns, asked) } else { registers(&txns, NOTHING, asked) };
                if !is_undisturbed(&report) {
                    continue;
                }
                let expected = !holds(&txns, level, DEMANDS[at], is_lists);
                let found = axioms_broken(&report);
                assert_eq!(found, expected, "case {case}, {asked:?}: {:?} in {}", report.counts, show(&txns));
                broken[3 * at + family] += u32::from(expected);
            }
        }
    }
    assert!(broken.iter().all(|&count| count > scaled(100)), "{broken:?}");
    assert!(broken[0] < broken[1] && broken[1] <= broken[2] && broken[2] < broken[5], "{broken:?}");
}

#[test]
fn weak_levels_of_registers_agree_with_their_axioms() {
    weak_levels_agree(23, false);
}

#[test]
fn weak_levels_of_lists_agree_with_their_axioms() {
    weak_levels_agree(24, true);
}
