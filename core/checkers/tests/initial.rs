//! Tests that an initial value gives the same verdict as setup operations that write that value.

use std::time::Duration;

use crate::events::Kind;
use crate::fast_verdict::FastVerdict;
use crate::initial::Initial;
use crate::limits::Limits;
use crate::model::BEFORE;
use crate::models::{Counter, Kv, MultiRegister, Permits, PriorityQueue, Queue, Set, Stack};
use crate::monitors::Monitored;
use crate::objects::{Finding, check, fast_verdict, read, read_after};
use crate::tests::collections::{Draft, Source, table};
use crate::tests::common::objects::is_linearizable;
use crate::tests::common::{Random, scaled};

const LIMITS: fn() -> Limits = || Limits::within(Duration::from_secs(60), 1 << 30);

/// Operations, each a function, what is asked and what is answered.
type Call<'a> = (&'static str, &'a str, &'a str);

fn earlier(calls: &[Call<'_>]) -> Vec<Draft> {
    let draft = |(place, &(f, asked, answer)): (i64, &Call<'_>)| Draft {
        f,
        kind: Kind::Ok,
        call: 2 * place - 1_000,
        ret: 2 * place - 999,
        asked: asked.to_owned(),
        answer: answer.to_owned(),
        process: 1_000 + place,
    };
    (0..).zip(calls).map(draft).collect()
}

/// Random histories of these operations, most of them impossible without what was there before.
fn differ<M: Monitored + Clone + Send>(seed: u64, model: &M, before: &[Call<'_>], after: &[Call<'_>]) {
    let mut random = Random(seed);
    let (mut legal, mut illegal) = (0, 0);
    for case in 0..scaled(50_000) {
        let held: Vec<Call<'_>> = before.iter().copied().filter(|_| random.chance(60)).collect();
        let mut source = Source::new(&mut random);
        let mut drafts = Vec::new();
        for process in 0..source.random.below(6) as i64 {
            let (f, asked, answer) = source.random.pick(after);
            drafts.push(Draft { answer: answer.to_owned(), ..source.next(f, asked, process) });
        }
        let whole = table(&[earlier(&held), drafts.clone()].concat(), None);
        let expected = read(&whole, model, true).expect("well formed").iter().all(|object| {
            is_linearizable(&object.model, &object.ops, (1 << object.ops.len()) - 1, &object.model.initial())
        });
        let rest = table(&drafts, None);
        let held: Vec<(String, String)> = held.iter().map(|call| (call.0.to_owned(), call.1.to_owned())).collect();
        let objects = read_after(&rest, model, true, &held).expect("well formed");
        let verdict = if expected { FastVerdict::Linearizable } else { FastVerdict::Violation };
        let context = || format!("case {case}: {held:?} {drafts:?}");
        assert_eq!(fast_verdict(&objects, LIMITS()).unwrap_or(FastVerdict::Linearizable), verdict, "{}", context());
        let findings = check(&rest, &objects, LIMITS());
        assert_eq!(findings.iter().all(|(finding, _)| *finding == Finding::Linearizable), expected, "{}", context());
        for (finding, _) in findings {
            if let Finding::Violation { rows, .. } = finding {
                assert!(rows.iter().all(|&row| row != BEFORE) && !rows.is_empty(), "{}", context());
            }
        }
        *if expected { &mut legal } else { &mut illegal } += 1;
    }
    assert!(legal > scaled(5_000) && illegal > scaled(5_000), "{legal} legal, {illegal} illegal");
}

#[test]
fn collections_hold_elements() {
    let taken = |put, take| {
        [
            (put, "3", "3"),
            (put, "4", "4"),
            (take, "null", "1"),
            (take, "null", "2"),
            (take, "null", "3"),
            (take, "null", "null"),
        ]
    };
    let put = |put| [(put, "1", "1"), (put, "2", "2")];
    differ(1, &Queue::default(), &put("enqueue"), &taken("enqueue", "dequeue"));
    differ(2, &PriorityQueue, &put("enqueue"), &taken("enqueue", "dequeue"));
    differ(3, &Stack::default(), &put("push"), &taken("push", "pop"));
    let reads = [
        ("add", "3", "3"),
        ("remove", "1", "1"),
        ("read", "null", "[1,2]"),
        ("read", "null", "[2]"),
        ("read", "null", "[2,3]"),
    ];
    differ(4, &Set::default(), &put("add"), &reads);
    differ(5, &Set::default(), &put("add"), &[reads[0], reads[2], reads[3], reads[4]]);
}

#[test]
fn counters_locks_and_texts_begin_somewhere() {
    let reads =
        [("add", "1", "1"), ("add", "1", "1"), ("read", "null", "7"), ("read", "null", "8"), ("read", "null", "1")];
    differ(6, &Counter, &[("add", "7", "7")], &reads);
    differ(
        7,
        &Counter,
        &[("add", "-7", "-7")],
        &[("add", "1", "1"), ("add", "5", "5"), ("read", "null", "-2"), ("read", "null", "-7")],
    );
    let locks = [("acquire", "null", "null"), ("release", "null", "null"), ("release", "null", "null")];
    differ(8, &Permits { all: 1 }, &[("acquire", "1", "1")], &locks);
    differ(9, &Permits { all: 3 }, &[("acquire", "1", "1"), ("acquire", "1", "1")], &locks);
    let texts =
        [("append", "\"b\"", "\"b\""), ("get", "null", "\"a\""), ("get", "null", "\"ab\""), ("get", "null", "\"\"")];
    differ(10, &Kv::default(), &[("put", "\"a\"", "\"a\"")], &texts);
}

/// Registers are told what they hold, for one value may be meant for all.
#[test]
fn registers_hold_values() {
    let texts = [
        "[[\"r\",\"x\",1]]",
        "[[\"w\",\"x\",2],[\"r\",\"y\",2]]",
        "[[\"r\",\"x\",2]]",
        "[[\"r\",\"x\",1],[\"r\",\"y\",null]]",
        "[[\"w\",\"y\",2]]",
    ];
    let mut random = Random(11);
    let mut seen = [0, 0];
    for (initial, first) in [("{\"x\":1}", "[[\"w\",\"x\",1]]"), ("1", "[[\"w\",\"x\",1],[\"w\",\"y\",1]]")] {
        for case in 0..scaled(50_000) {
            let mut source = Source::new(&mut random);
            let drafts: Vec<Draft> = (0..source.random.below(6) as i64)
                .map(|process| {
                    let text = source.random.pick(&texts);
                    source.next("txn", text, process)
                })
                .collect();
            let whole = table(&[earlier(&[("txn", first, first)]), drafts.clone()].concat(), None);
            let rest = table(&drafts, None);
            let expected =
                fast_verdict(&read(&whole, &MultiRegister::default(), false).expect("well formed"), LIMITS());
            let holding = MultiRegister::holding(Initial::of(initial));
            let found = fast_verdict(&read(&rest, &holding, false).expect("well formed"), LIMITS());
            assert_eq!(found, expected, "case {case}: {drafts:?}");
            seen[usize::from(found == Some(FastVerdict::Violation))] += 1;
        }
    }
    assert!(seen.iter().all(|&count| count > scaled(5_000)), "{seen:?}");
}

#[test]
fn numbers_may_have_more_than_64_bits() {
    let judged = |calls: &[Call<'_>], model: Type, held: &[(&str, &str)]| {
        let held: Vec<(String, String)> =
            held.iter().map(|(f, value)| ((*f).to_owned(), (*value).to_owned())).collect();
        let rows = table(&earlier(calls), None);
        match model {
            Type::Counter => fast_verdict(&read_after(&rows, &Counter, true, &held).expect("well formed"), LIMITS()),
            Type::Queue => {
                fast_verdict(&read_after(&rows, &PriorityQueue, true, &held).expect("well formed"), LIMITS())
            }
        }
    };
    let counted = |seen| {
        let calls = [("add", "9223372036854775807", "null"), ("read", "null", seen)];
        judged(&calls, Type::Counter, &[("add", "9223372036854775808")])
    };
    assert_eq!(counted("18446744073709551615"), Some(FastVerdict::Linearizable));
    assert_eq!(counted("-1"), Some(FastVerdict::Violation), "sums do not wrap around");
    let (small, large) = ("1".repeat(38), "9".repeat(37) + "8");
    let taken = |first, second| {
        let calls = [("dequeue", "null", first), ("dequeue", "null", second)];
        judged(&calls, Type::Queue, &[("enqueue", &large), ("enqueue", &small)])
    };
    assert_eq!(taken(&small, &large), Some(FastVerdict::Linearizable));
    assert_eq!(taken(&large, &small), Some(FastVerdict::Violation));
}

enum Type {
    Counter,
    Queue,
}
