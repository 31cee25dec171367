//! Tests every data type against the definition of linearizability, on histories with coarse timestamps.
//!
//! Most events share their time with others, or all do. Clients crash, fail and lie; there are several keys, and values
//! of every kind. The data types are written down once more here, over texts, and every order is tried.

use std::time::Duration;

use crate::events::Kind;
use crate::limits::Limits;
use crate::models::{Counter, Kv, Permits, PriorityQueue, Queue, Set, Stack};
use crate::monitors::Monitored;
use crate::objects::{self, Finding};
use crate::register::{Decision, FailedCas, Reading, Registers};
use crate::tests::common::table::Table;
use crate::tests::common::{Random, scaled};

const CASES: u32 = 10_000;

/// What an object holds, as JSON text.
type State = Vec<String>;

/// A data type: what it holds at first, what may be asked of it, and what that does.
struct Type {
    initial: &'static [&'static str],
    asks: &'static [&'static str],
    values: &'static [&'static str],
    /// The state after a request that got this answer; none if it cannot have got it. `None` is any answer.
    step: fn(&State, &str, &str, Option<&str>) -> Option<State>,
    /// What is answered in a state.
    answer: fn(&State, &str, &str) -> String,
}

#[derive(Debug)]
struct Op {
    process: i64,
    key: usize,
    f: &'static str,
    asked: String,
    answer: Option<String>,
    /// Time, and place among the events.
    call: (i64, usize),
    ret: Option<(i64, usize)>,
}

/// By time, and where times are equal by the order of events; operations of one process are always in order.
fn precedes(a: &Op, b: &Op) -> bool {
    a.ret.is_some_and(|ret| ret < b.call || a.process == b.process && a.call.1 < b.call.1)
}

/// Whether some order of all completed and any other operations explains every answer.
fn is_linearizable(kind: &Type, left: &[&Op], state: &State) -> bool {
    left.iter().all(|op| op.ret.is_none())
        || (0..left.len()).any(|at| {
            let op = left[at];
            if left.iter().any(|other| precedes(other, op)) {
                return false;
            }
            let rest = [&left[..at], &left[at + 1..]].concat();
            let next = (kind.step)(state, op.f, &op.asked, op.answer.as_deref());
            next.is_some_and(|next| is_linearizable(kind, &rest, &next))
        })
}

/// A request that is under way.
struct Open {
    op: Op,
    served: Option<(String, State)>,
}

/// A history of a few clients on two keys, and what it says of each operation that counts.
fn history(random: &mut Random, kind: &Type) -> (Table, Vec<Op>) {
    let (corrupt, crash, tick) = (random.pick(&[0, 40, 80]), random.pick(&[0, 15]), random.pick(&[0, 20, 60]));
    let (mut table, mut ops) = (Table::default(), Vec::new());
    let first: State = kind.initial.iter().map(|&text| text.to_owned()).collect();
    let mut states = [vec![first.clone()], vec![first]];
    let mut clients: [(i64, Option<Open>); 3] = [(0, None), (1, None), (2, None)];
    let (mut time, mut next) = (random.pick(&[-1, 0, 5_000_000]), 3);
    for _ in 0..10 + random.below(11) {
        time += i64::from(random.chance(tick));
        let row = table.rows.len();
        let (process, client) = &mut clients[random.below(3) as usize];
        let Some(Open { mut op, served }) = client.take() else {
            let (f, key) = (random.pick(kind.asks), usize::from(random.chance(30)));
            let asked = match f {
                "cas" => format!("[{},{}]", random.pick(kind.values), random.pick(kind.values)),
                "read" | "get" | "dequeue" | "pop" | "acquire" | "release" => "null".to_owned(),
                _ => random.pick(kind.values).to_owned(),
            };
            table = table.event(time, *process, Kind::Invoke, f, &asked).with(|row| row.key = Some(key.to_string()));
            let op = Op { process: *process, key, f, asked, answer: None, call: (time, row), ret: None };
            let served = random.chance(50).then(|| serve(kind, &mut states[key], &op)).flatten();
            *client = Some(Open { op, served });
            continue;
        };
        let served = served.or_else(|| serve(kind, &mut states[op.key], &op));
        let lie = random.chance(corrupt).then(|| random.below(states[op.key].len() as u64) as usize);
        let ended = match (served, lie) {
            _ if random.chance(crash) => Kind::Info,
            (_, Some(old)) => {
                op.answer = Some((kind.answer)(&states[op.key][old], op.f, &op.asked));
                Kind::Ok
            }
            (Some((answer, _)), None) => {
                op.answer = Some(answer);
                Kind::Ok
            }
            (None, None) => Kind::Fail,
        };
        let value = op.answer.clone().unwrap_or_else(|| op.asked.clone());
        table = table.event(time, *process, ended, op.f, &value).with(|row| row.key = Some(op.key.to_string()));
        op.ret = (ended == Kind::Ok).then_some((time, row));
        if ended == Kind::Info {
            (*process, next) = (next, next + 1);
        }
        if ended != Kind::Fail {
            ops.push(op);
        }
    }
    ops.extend(clients.into_iter().filter_map(|(_, open)| open.map(|open| open.op)));
    (table, ops)
}

/// Does what is asked, if that is possible now.
fn serve(kind: &Type, states: &mut Vec<State>, op: &Op) -> Option<(String, State)> {
    let state = states.last()?;
    let answer = (kind.answer)(state, op.f, &op.asked);
    let next = (kind.step)(state, op.f, &op.asked, Some(&answer))?;
    states.push(next.clone());
    Some((answer, next))
}

fn differ(seed: u64, kind: &Type, judge: impl Fn(&Table) -> Vec<bool>) {
    let mut random = Random(seed);
    let mut counts = [0, 0];
    let initial: State = kind.initial.iter().map(|&text| text.to_owned()).collect();
    for case in 0..scaled(CASES) {
        let (table, ops) = history(&mut random, kind);
        let of_key = |key: usize| ops.iter().filter(|op| op.key == key).collect::<Vec<_>>();
        let expected = (0..2).all(|key| is_linearizable(kind, &of_key(key), &initial));
        let found = judge(&table).into_iter().all(|is_legal| is_legal);
        assert_eq!(found, expected, "case {case}: {ops:#?}");
        counts[usize::from(expected)] += 1;
    }
    assert!(counts.iter().all(|&count| count > scaled(CASES) / 20), "{counts:?}");
}

fn limits() -> Limits {
    Limits::within(Duration::from_secs(60), 1 << 28)
}

/// The verdicts on each key, which have their proofs confirmed.
fn judged<M: Monitored + Clone + Send>(table: &Table, model: &M) -> Vec<bool> {
    let objects = objects::read(table, model, true).expect("well formed");
    let is_legal = |(finding, _)| match finding {
        Finding::Linearizable => true,
        Finding::Violation { .. } => false,
        other => panic!("{other:?}"),
    };
    objects::check(table, &objects, limits()).into_iter().map(is_legal).collect()
}

fn texts(state: &[&str]) -> Option<State> {
    Some(state.iter().map(|&text| text.to_owned()).collect())
}

/// Whether what is known of an answer is this.
fn is(answer: Option<&str>, expected: &str) -> bool {
    answer.is_none_or(|answer| answer == expected)
}

const ODD: &[&str] = &["null", "0", "1.5", "\"a\"", "\"1\"", "[1,2]", "{\"a\":[null]}", "18446744073709551616"];

/// The same without null, which means that there is nothing.
const ELEMENTS: &[&str] = ODD.split_at(1).1;

const REGISTER: Type = Type {
    initial: &["null"],
    asks: &["read", "read", "write", "cas"],
    values: ODD,
    step: |state, f, asked, answer| match f {
        "read" => is(answer, &state[0]).then(|| state.clone()),
        "write" => texts(&[asked]),
        _ => {
            let to = asked.strip_prefix(&format!("[{},", state[0]))?.strip_suffix(']')?;
            ODD.contains(&to).then(|| vec![to.to_owned()])
        }
    },
    answer: |state, f, asked| if f == "read" { state[0].clone() } else { asked.to_owned() },
};

#[test]
fn registers() {
    let reading = Reading { initial: "null", failed_cas: FailedCas::Drop, has_cas: true };
    let judge = |table: &Table| {
        let verdicts = Registers::read(table, &reading).expect("well formed").check(limits());
        let is_legal = |outcome: &Decision| match outcome {
            Decision::Linearizable => true,
            Decision::Violation(_) => false,
            other => panic!("{other:?}"),
        };
        verdicts.iter().map(|key| is_legal(&key.verdict.outcome)).collect()
    };
    differ(1, &REGISTER, judge);
    differ(2, &Type { asks: &["read", "write"], values: &["1", "2"], ..REGISTER }, judge);
}

#[test]
fn sets() {
    let set = Type {
        initial: &[],
        asks: &["add", "add", "remove", "read", "read"],
        values: ELEMENTS,
        step: |state, f, asked, answer| match f {
            "read" => is(answer, &format!("[{}]", state.join(","))).then(|| state.clone()),
            _ => {
                let mut next: State = state.iter().filter(|&element| element != asked).cloned().collect();
                next.extend((f == "add").then(|| asked.to_owned()));
                next.sort_unstable();
                Some(next)
            }
        },
        answer: |state, f, asked| if f == "read" { format!("[{}]", state.join(",")) } else { asked.to_owned() },
    };
    differ(3, &set, |table| judged(table, &Set::default()));
    differ(4, &Type { asks: &["add", "read"], ..set }, |table| judged(table, &Set::default()));
}

/// What takes one element out of those held, at the place that `next` says.
fn exchange(state: &State, f: &str, asked: &str, answer: Option<&str>, next: Option<usize>) -> Option<State> {
    let mut state = state.clone();
    if matches!(f, "enqueue" | "push") {
        state.push(asked.to_owned());
        return Some(state);
    }
    let taken = next.map_or_else(|| "null".to_owned(), |next| state.remove(next));
    is(answer, &taken).then_some(state)
}

fn smallest(state: &State) -> Option<usize> {
    (0..state.len()).min_by_key(|&at| state[at].parse::<i64>().expect("a number"))
}

const QUEUE: Type = Type {
    initial: &[],
    asks: &["enqueue", "dequeue"],
    values: ELEMENTS,
    step: |state, f, asked, answer| exchange(state, f, asked, answer, (!state.is_empty()).then_some(0)),
    answer: |state, f, asked| match f {
        "enqueue" => asked.to_owned(),
        _ => state.first().cloned().unwrap_or_else(|| "null".to_owned()),
    },
};

#[test]
fn queues() {
    differ(5, &QUEUE, |table| judged(table, &Queue::default()));
    let by_priority = Type {
        values: &["3", "1", "2", "-1"],
        step: |state, f, asked, answer| exchange(state, f, asked, answer, smallest(state)),
        answer: |state, f, asked| match f {
            "enqueue" => asked.to_owned(),
            _ => smallest(state).map_or_else(|| "null".to_owned(), |at| state[at].clone()),
        },
        ..QUEUE
    };
    differ(6, &by_priority, |table| judged(table, &PriorityQueue));
}

#[test]
fn stacks() {
    let stack = Type {
        asks: &["push", "pop"],
        step: |state, f, asked, answer| exchange(state, f, asked, answer, state.len().checked_sub(1)),
        answer: |state, f, asked| match f {
            "push" => asked.to_owned(),
            _ => state.last().cloned().unwrap_or_else(|| "null".to_owned()),
        },
        ..QUEUE
    };
    differ(7, &stack, |table| judged(table, &Stack::default()));
}

#[test]
fn counters() {
    let counter = Type {
        initial: &["0"],
        asks: &["add", "read"],
        values: &["1", "-2", "3"],
        step: |state, f, asked, answer| match f {
            "read" => is(answer, &state[0]).then(|| state.clone()),
            _ => Some(vec![(state[0].parse::<i64>().ok()? + asked.parse::<i64>().ok()?).to_string()]),
        },
        answer: |state, f, asked| if f == "read" { state[0].clone() } else { asked.to_owned() },
    };
    differ(8, &counter, |table| judged(table, &Counter));
    differ(9, &Type { values: &["1"], ..counter }, |table| judged(table, &Counter));
}

#[test]
fn locks() {
    let lock = Type {
        initial: &[],
        asks: &["acquire", "release"],
        values: &[],
        step: |state, f, _, _| match (f, state.is_empty()) {
            ("acquire", true) => texts(&["held"]),
            ("release", false) => texts(&[]),
            _ => None,
        },
        answer: |_, _, _| "null".to_owned(),
    };
    differ(10, &lock, |table| judged(table, &Permits { all: 1 }));
}

#[test]
fn texts_by_key() {
    let store = Type {
        initial: &["\"\""],
        asks: &["get", "get", "put", "append", "append"],
        values: &["\"a\"", "\"b\"", "\"ab\"", "\"\""],
        step: |state, f, asked, answer| match f {
            "get" => is(answer, &state[0]).then(|| state.clone()),
            "put" => texts(&[asked]),
            _ => Some(vec![format!("\"{}{}\"", state[0].trim_matches('"'), asked.trim_matches('"'))]),
        },
        answer: |state, f, asked| if f == "get" { state[0].clone() } else { asked.to_owned() },
    };
    differ(11, &store, |table| judged(table, &Kv::default()));
}
