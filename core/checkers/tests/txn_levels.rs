//! Tests read committed, snapshot isolation and serializability against oracles that try every order.

use crate::events::Kind;
use crate::tests::common::scaled;
use crate::tests::txn::{
    DEMANDS, Demand, Mop, Random, Txn, breaks, is_read_committed, is_serializable, is_snapshot_isolated, lists,
    old_snapshots, random_txns, registers, show,
};
use crate::txn::{Assumptions, Family, Isolation, Level, Order, Report};

const NOTHING: Assumptions =
    Assumptions { writes_follow_reads: false, sequential_keys: false, linearizable_keys: false };

fn report(txns: &[Txn], is_lists: bool, level: Option<Level>) -> Report {
    if is_lists { lists(txns, level) } else { registers(txns, NOTHING, level) }
}

fn breaks_read_committed(report: &Report) -> bool {
    const ALLOWED: [&str; 6] = ["G-", "G2", "-process", "-realtime", "internal", "lost-update"];
    report.counts.iter().any(|(name, _)| !ALLOWED.iter().any(|part| name.contains(part)))
}

fn agree(seed: u64, is_lists: bool) {
    let mut random = Random(seed);
    let mut broken = [[0u32; 3]; 2];
    let (mut uncommitted, mut missed_own, mut searched) = (0u32, 0u32, 0u32);
    for case in 0..scaled(200_000) {
        let txns = match case % 2 {
            0 => random_txns(&mut random, 6, is_lists),
            _ => old_snapshots(&mut random, is_lists, 0),
        };
        let plain = report(&txns, is_lists, None);
        let expected = !is_read_committed(&txns, is_lists);
        assert_eq!(breaks_read_committed(&plain), expected, "case {case}: {:?} in {}", plain.counts, show(&txns));
        uncommitted += u32::from(expected);
        missed_own += u32::from(plain.counts.iter().any(|count| count.0 == "missed-own-write"));
        for (demand, order) in DEMANDS.into_iter().zip([Order::Nothing, Order::Sessions, Order::RealTime]) {
            for (isolation, is_snapshot) in [(Isolation::Serializable, false), (Isolation::Snapshot, true)] {
                let level = Level { family: Family::Strong(isolation), order };
                let report = report(&txns, is_lists, Some(level));
                let holds = if is_snapshot { is_snapshot_isolated } else { is_serializable };
                let found = breaks(&report, demand, is_snapshot);
                let what = || format!("case {case}, {level:?}: {:?} in {}", report.counts, show(&txns));
                assert_eq!(found, !holds(&txns, is_lists, demand), "{}", what());
                broken[usize::from(is_snapshot)][demand as usize] += u32::from(found);
                searched += u32::from(found && demand == Demand::Nothing && !breaks(&plain, demand, is_snapshot));
            }
        }
    }
    assert!(uncommitted > scaled(1_000), "{uncommitted}");
    for [nothing, sessions, real_time] in broken {
        assert!(nothing > scaled(10_000) && real_time < scaled(200_000), "{broken:?}");
        assert!(uncommitted < nothing && nothing < sessions && sessions < real_time, "{uncommitted}, {broken:?}");
    }
    assert!(missed_own > scaled(1_000) && searched > scaled(500), "{missed_own} missed, {searched} took a search");
}

#[test]
fn lists_agree_with_every_order() {
    agree(11, true);
}

#[test]
fn registers_agree_with_every_order() {
    agree(29, false);
}

/// Unread appends to one key on one long cycle of anti-dependencies, which allows only the reverse order of
/// invocations.
#[test]
fn many_unread_appends_are_ordered() {
    let snapshots = Some(Level { family: Family::Strong(Isolation::Snapshot), order: Order::Nothing });
    let txn =
        |number: u32, mops| Txn { mops, process: number.into(), call: number.into(), ret: 1 << 20, kind: Kind::Ok };
    let unwritten = |key: u32| Mop::Read(key as usize, Vec::new());
    let count = scaled(2_000_u32).max(50);
    // Each misses an append of the one before it.
    let writer = |at: u32| txn(at, vec![unwritten(at + 1), Mop::Write(at as usize + 2, 1), Mop::Write(0, at + 1)]);
    let mut txns: Vec<Txn> = (0..count).map(writer).collect();
    txns[0].mops.push(unwritten(count + 2));
    txns.push(txn(count, vec![unwritten(count + 1), Mop::Write(count as usize + 2, 1)]));
    let report = lists(&txns, snapshots);
    assert_eq!((report.entangled, report.counts), (txns.len(), vec![("G2-item", 1)]));
    // Now the eighth and the ninth would have to overlap.
    txns[7].mops.push(unwritten(10));
    assert!(breaks(&lists(&txns, snapshots), Demand::Nothing, true));
}
