//! Tests the list-append checker against oracles that try every order.

use crate::events::Kind;
use crate::tests::common::scaled;
use crate::tests::txn::{DEMANDS, Demand, Mop, Random, Txn, breaks, is_serializable, lists, random_txns, show};

#[test]
fn larger_histories_too() {
    let mut random = Random(12);
    for case in 0..scaled(8_000) {
        let txns = random_txns(&mut random, 8, true);
        let report = lists(&txns, None);
        for demand in [Demand::Nothing, Demand::RealTime] {
            let expected = is_serializable(&txns, true, demand);
            assert_eq!(
                breaks(&report, demand, false),
                !expected,
                "case {case}: {:?} in {}",
                report.counts,
                show(&txns)
            );
        }
    }
}

/// Histories that are as strong as can be, with one thing in them changed: a read, an outcome, a moment, a client.
#[test]
fn mutated_valid_histories() {
    let mut random = Random(13);
    let (mut valid, mut broken) = (0, 0);
    while valid < scaled(60_000) {
        let mut txns = random_txns(&mut random, 5, true);
        if txns.is_empty() || !is_serializable(&txns, true, Demand::RealTime) {
            continue;
        }
        valid += 1;
        assert!(!breaks(&lists(&txns, None), Demand::RealTime, false), "{}", show(&txns));
        mutate(&mut random, &mut txns);
        let report = lists(&txns, None);
        for demand in DEMANDS {
            let expected = is_serializable(&txns, true, demand);
            assert_eq!(breaks(&report, demand, false), !expected, "{demand:?}: {:?} in {}", report.counts, show(&txns));
            broken += u32::from(demand == Demand::RealTime && !expected);
        }
    }
    assert!(broken > scaled(10_000), "{broken} of {valid}");
}

fn mutate(random: &mut Random, txns: &mut [Txn]) {
    let at = random.below(txns.len() as u64) as usize;
    let txn = &mut txns[at];
    let place = random.below(txn.mops.len() as u64) as usize;
    match (random.below(5), &mut txn.mops[place]) {
        (0, _) => txn.kind = random.pick(&[Kind::Ok, Kind::Fail]),
        // Nobody else knows a client of this number, so order within clients is broken nowhere.
        (1, _) => txn.process = 1_000,
        (2, Mop::Read(_, seen)) if seen.len() > 1 => seen.swap(0, 1),
        (3, Mop::Read(_, seen)) => seen.push(1 + random.below(8) as u32),
        (_, Mop::Read(_, seen)) => drop(seen.pop()),
        (_, Mop::Write(key, _)) => *key = (*key + 1) % crate::tests::txn::KEYS,
    }
}
