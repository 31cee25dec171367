//! Tests the search against the exhaustive oracle, on registers with few distinct values.

use std::time::Duration;

use crate::fast_verdict::FastVerdict;
use crate::limits::Limits;
use crate::register::{Action, Decision, Reduced, decide, numbered, reduce};
use crate::search::{Answer, fast_verdict, is_span_impossible, search};
use crate::tests::common::{Plain, Random, Shape, is_linearizable, random_history, scaled};

fn limits() -> Limits {
    Limits::within(Duration::from_secs(60), 1 << 30)
}

#[test]
fn agrees_with_every_order_tried() {
    let mut random = Random(31);
    let mut illegal = 0;
    for case in 0..scaled(300_000) {
        let shape = Shape { ops_max: 9, values: random.pick(&[0, 2, 3, 5]), negations: case % 2 == 0 };
        let history = random_history(&mut random, shape);
        let expected = is_linearizable(&history.ops, 0);
        let (mut machine, ops) = numbered(&history);
        let verdict = if expected { FastVerdict::Linearizable } else { FastVerdict::Violation };
        assert_eq!(fast_verdict(&mut machine, &ops, limits()), verdict, "case {case}: alone, of {history:?}");
        match search(&mut machine, &ops, limits()) {
            Answer::Linearizable => assert!(expected, "case {case}: missed {history:?}"),
            Answer::Illegal(refutation) => {
                assert!(!expected, "case {case}: blamed {history:?}");
                let part: Vec<_> = refutation.ops.iter().map(|&op| history.ops[op as usize]).collect();
                assert!(!is_linearizable(&part, 0), "case {case}: {refutation:?} proves nothing in {history:?}");
                let reduced = match reduce(&history, &refutation, limits()) {
                    Reduced::Confirmed(reduced) => reduced,
                    other => panic!("case {case}: {other:?} of {history:?}"),
                };
                assert!(!is_linearizable(&reduced.ops, 0), "case {case}: {reduced:?} proves nothing in {history:?}");
                illegal += 1;
            }
            Answer::Unknown(stopped) => panic!("case {case}: {stopped:?}"),
        }
    }
    assert!(illegal > scaled(25_000), "{illegal}");
}

#[test]
fn a_span_that_is_impossible_by_itself_refutes_the_history() {
    let mut random = Random(32);
    let mut refuted = 0;
    for case in 0..scaled(100_000) {
        let shape = Shape { ops_max: 9, values: random.pick(&[0, 2, 3]), negations: case % 2 == 0 };
        let history = random_history(&mut random, shape);
        let (mut machine, ops) = numbered(&history);
        let (start, length) = (random.below(20) as i64, random.below(20) as i64);
        match is_span_impossible(&mut machine, &ops, start, start + length, limits()) {
            Some(true) => {
                assert!(!is_linearizable(&history.ops, 0), "case {case}: {start}..{length} blames {history:?}");
                refuted += 1;
            }
            Some(false) => {}
            None => panic!("case {case}: small spans are decided"),
        }
    }
    assert!(refuted > scaled(1_500), "{refuted}");
}

#[test]
fn every_register_gets_an_answer_and_every_violation_a_proof() {
    let mut random = Random(33);
    for case in 0..scaled(100_000) {
        let shape = Shape { ops_max: 9, values: random.pick(&[0, 2, 4]), negations: case % 2 == 0 };
        let history = random_history(&mut random, shape);
        let verdict = decide(&history, &Plain, limits());
        match verdict.outcome {
            Decision::Linearizable => assert!(is_linearizable(&history.ops, 0), "case {case}: missed {history:?}"),
            Decision::Violation(proof) => {
                assert!(!is_linearizable(&proof.ops, 0), "case {case}: {proof:?}");
                assert!(proof.text.ends_with('.') && proof.text.starts_with(['A', 'P', 'N', 'T']), "{}", proof.text);
            }
            other => panic!("case {case}: {other:?} for {history:?}"),
        }
    }
}

#[test]
fn refusals_among_unique_values_are_placed_exactly() {
    let mut random = Random(34);
    let mut wrong = 0;
    for case in 0..scaled(200_000) {
        let mut history = random_history(&mut random, Shape { ops_max: 10, values: 0, negations: true });
        for op in &mut history.ops {
            if let (Action::Read(value), true) = (op.action, random.chance(50)) {
                op.action = Action::Not(value);
            }
        }
        let is_valid = is_linearizable(&history.ops, 0);
        match decide(&history, &Plain, limits()).outcome {
            Decision::Linearizable => assert!(is_valid, "case {case}: missed {history:?}"),
            Decision::Violation(proof) => {
                assert!(!is_valid && !is_linearizable(&proof.ops, 0), "case {case}: {proof:?} in {history:?}");
                wrong += usize::from(proof.kind == "wrong-refusal");
            }
            other => panic!("case {case}: {other:?} for {history:?}"),
        }
    }
    assert!(wrong > scaled(5_000), "{wrong}");
}
