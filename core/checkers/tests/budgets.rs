//! Tests that a search stops soon after its budget runs out, reports its progress, and does not affect other keys.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use crate::budget_sharing::{Turn, share_budget};
use crate::limits::Limits;
use crate::model::NEVER;
use crate::register::{Action, Decision, RegisterHistory, RegisterOp, Value, decide};
use crate::search::Resource;
use crate::tests::common::{Plain, Random};

/// One write after the other, then sixty writes at one time that all crashed or all are open together, and reads that
/// could be of any: too many ways for anybody.
fn hostile(crashed: bool) -> RegisterHistory {
    let mut random = Random(5);
    let mut ops: Vec<RegisterOp> = (0..1_000)
        .map(|id| RegisterOp { id, call: i64::from(id) * 10, ret: i64::from(id) * 10 + 5, action: Action::Write(1) })
        .collect();
    let start = 100_000;
    for id in 1_000..1_120 {
        let ret = if crashed { NEVER } else { start + 10_000 };
        let action = Action::Cas(random.below(40) as Value, random.below(40) as Value);
        ops.push(RegisterOp { id, call: start, ret, action });
    }
    ops.push(RegisterOp { id: 1_120, call: start + 1, ret: start + 9_000, action: Action::Read(45) });
    ops.push(RegisterOp { id: 1_121, call: start + 1, ret: start + 9_000, action: Action::Write(45) });
    ops.push(RegisterOp { id: 1_122, call: start + 9_001, ret: start + 9_002, action: Action::Read(44) });
    ops.push(RegisterOp { id: 1_123, call: start + 9_003, ret: start + 9_004, action: Action::Write(44) });
    RegisterHistory { ops, values: 46, aborted: Vec::new() }
}

#[test]
fn a_search_ends_in_about_its_time_and_tells_how_far_it_came() {
    for crashed in [false, true] {
        let began = Instant::now();
        let verdict = decide(&hostile(crashed), &Plain, Limits::within(Duration::from_millis(500), 200 << 20));
        let took = began.elapsed();
        match verdict.outcome {
            Decision::OutOfBudget(stopped) => assert!(stopped.linearizable_before >= 9_995, "{stopped:?}"),
            Decision::Violation(proof) => assert!(!proof.ops.is_empty()),
            other => panic!("{other:?}"),
        }
        assert!(took < Duration::from_secs(10), "{took:?}");
    }
}

#[test]
fn a_search_ends_before_it_takes_more_memory_than_it_may() {
    let limits = Limits::within(Duration::from_secs(600), 1 << 20);
    match decide(&hostile(false), &Plain, limits).outcome {
        Decision::OutOfBudget(stopped) => assert_eq!(stopped.out_of, Resource::Memory),
        Decision::Violation(proof) => assert!(!proof.ops.is_empty()),
        other => panic!("{other:?}"),
    }
}

/// Runs items that each end as given once a turn has so many steps; the answers, and the longest turn that any had.
fn shared(items: &[(u64, Turn)], sizes: &[usize], has_violation: bool) -> (Vec<Option<Turn>>, u64) {
    let longest = AtomicU64::new(0);
    let search = |item: usize, limits: Limits| {
        longest.fetch_max(limits.steps, Ordering::Relaxed);
        let (steps, end) = items[item];
        if limits.steps >= steps { end } else { Turn::Unfinished }
    };
    let limits = Limits::within(Duration::from_secs(600), 1 << 20);
    let answers = share_budget(sizes, limits, has_violation, |&turn| turn, &search);
    (answers, longest.into_inner())
}

const HARD: (u64, Turn) = (u64::MAX, Turn::Finished);
const EASY: (u64, Turn) = (10, Turn::Finished);

#[test]
fn a_violation_ends_hard_and_long_searches() {
    let items = [HARD, HARD, HARD, EASY, (1_000_000, Turn::Violation), EASY];
    let (answers, longest) = shared(&items, &[1_000, 1_000, 10_000_000, 1, 1, 10_000_000], false);
    assert_eq!(answers, [None, None, None, Some(Turn::Finished), Some(Turn::Violation), None]);
    assert!(longest < 8_000_000, "{longest}");
}

#[test]
fn a_known_violation_leaves_one_short_turn() {
    assert_eq!(shared(&[HARD, EASY], &[1, 1], true).0, [None, Some(Turn::Finished)]);
    assert_eq!(shared(&[HARD], &[1], true).0, [None]);
}

#[test]
fn without_a_violation_every_search_is_finished() {
    assert_eq!(shared(&[HARD, EASY, HARD, EASY], &[1, 1, 1, 10_000_000], false).0, [Some(Turn::Finished); 4]);
}

#[test]
fn after_the_deadline_every_item_has_one_turn() {
    let turns = AtomicU64::new(0);
    let limits = Limits::until(Instant::now() - Duration::from_secs(1), 1 << 20);
    let search = |_, _| turns.fetch_add(1, Ordering::Relaxed);
    let answers = share_budget(&[1, 1, 10_000_000], limits, false, |_| Turn::Unfinished, &search);
    assert_eq!((answers.iter().flatten().count(), turns.into_inner()), (3, 3));
}
