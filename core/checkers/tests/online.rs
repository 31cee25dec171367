//! Tests the online register checker against the offline checker and brute force.

use crate::events::{Events, Kind};
use crate::model::NEVER;
use crate::register::{
    Action, FailedCas, OnlineRegisters, Outcome, Reading, RegisterHistory, RegisterOp, Standing, judge,
};
use crate::tests::common::{Random, Shape, is_linearizable, random_history, scaled};

const READING: Reading = Reading { initial: "0", failed_cas: FailedCas::Drop, has_cas: true };

/// An event; several make a batch. The process is the operation's, as each has a process of its own.
#[derive(Clone, Debug)]
struct Event {
    time: i64,
    op: u32,
    kind: Kind,
    f: &'static str,
    value: String,
    error: Option<String>,
}

struct Batch<'a>(&'a [Event]);

impl Events for Batch<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }
    fn time(&self, row: usize) -> i64 {
        self.0[row].time
    }
    fn is_timed(&self) -> bool {
        true
    }
    fn process(&self, row: usize) -> i64 {
        i64::from(self.0[row].op)
    }
    fn kind(&self, row: usize) -> Kind {
        self.0[row].kind
    }
    fn f(&self, row: usize) -> &str {
        self.0[row].f
    }
    fn key(&self, _row: usize) -> Option<&str> {
        Some("x")
    }
    fn value(&self, row: usize) -> Option<&str> {
        Some(&self.0[row].value)
    }
    fn error(&self, row: usize) -> Option<&str> {
        self.0[row].error.as_deref()
    }
    fn partner(&self, _row: usize) -> Option<usize> {
        None
    }
}

/// How the end of an operation reaches the history.
#[derive(Clone, Debug)]
struct Recorded {
    op: RegisterOp,
    kind: Option<Kind>,
    /// When that is told.
    end: i64,
    asked: (&'static str, String),
    answer: String,
    error: Option<String>,
}

/// The operations of a history with their recorded outcomes, including failures. `fresh` is an unused value.
fn recorded(random: &mut Random, history: &RegisterHistory, mut fresh: u32) -> Vec<Recorded> {
    let last = history.ops.iter().flat_map(|op| [op.call, if op.is_pending() { 0 } else { op.ret }]).max().unwrap_or(0);
    let mut all: Vec<Recorded> = history.ops.iter().map(|&op| completed(random, op, last, &mut fresh)).collect();
    for &(id, value) in &history.aborted {
        let call = random.below(last.max(0) as u64 + 1) as i64;
        let end = call + random.below(8) as i64;
        let asked = match random.below(2) {
            0 => ("write", value.to_string()),
            _ => ("cas", format!("[{},{value}]", random.below(u64::from(fresh)))),
        };
        let op = RegisterOp { call, ret: NEVER, action: Action::Write(value), id };
        all.push(Recorded { op, kind: Some(Kind::Fail), end, answer: asked.1.clone(), asked, error: None });
    }
    all
}

fn completed(random: &mut Random, op: RegisterOp, last: i64, fresh: &mut u32) -> Recorded {
    let asked = match op.action {
        Action::Read(_) => ("read", "null".to_owned()),
        Action::Write(to) => ("write", to.to_string()),
        Action::Cas(from, to) => ("cas", format!("[{from},{to}]")),
        Action::Not(_) => unreachable!("no negations were asked for"),
    };
    if op.is_pending() {
        let kind = random.chance(70).then_some(Kind::Info);
        let end = op.call + random.below((last - op.call).max(0) as u64 + 1) as i64;
        return Recorded { op, kind, end, answer: asked.1.clone(), asked, error: None };
    }
    match op.action {
        Action::Read(found) if random.chance(15) => {
            *fresh += 1;
            let drawn = random.below(u64::from(*fresh));
            let another = drawn + u64::from(drawn == u64::from(found));
            let asked = ("cas", format!("[{another},{fresh}]"));
            let error = Some(format!("{{\"code\":22,\"current\":{found}}}"));
            Recorded { op, kind: Some(Kind::Fail), end: op.ret, answer: asked.1.clone(), asked, error }
        }
        Action::Read(found) => {
            Recorded { op, kind: Some(Kind::Ok), end: op.ret, asked, answer: found.to_string(), error: None }
        }
        _ => Recorded { op, kind: Some(Kind::Ok), end: op.ret, answer: asked.1.clone(), asked, error: None },
    }
}

/// In the order of time; what happens at one moment is shuffled.
fn events(random: &mut Random, recorded: &[Recorded]) -> Vec<Event> {
    let mut events = Vec::new();
    for each in recorded {
        let (f, value) = (each.asked.0, each.asked.1.clone());
        let order = random.below(1 << 32);
        let invocation = Event { time: each.op.call, op: each.op.id, kind: Kind::Invoke, f, value, error: None };
        events.push((each.op.call, order, invocation));
        if let Some(kind) = each.kind {
            let (value, error) = (each.answer.clone(), each.error.clone());
            let completion = Event { time: each.end, op: each.op.id, kind, f, value, error };
            events.push((each.end, order + 1 + random.below(1 << 32), completion));
        }
    }
    events.sort_by_key(|(time, order, _)| (*time, *order));
    events.into_iter().map(|(_, _, event)| event).collect()
}

/// The same with the places of the events instead of times.
fn placed(recorded: &[Recorded], events: &[Event]) -> Vec<Recorded> {
    let place = |op: u32, is_invocation: bool| {
        let is_it = |event: &Event| event.op == op && (event.kind == Kind::Invoke) == is_invocation;
        events.iter().position(is_it).map_or(NEVER, |place| place as i64)
    };
    let placed = |each: &Recorded| {
        let ret = if each.op.is_pending() { NEVER } else { place(each.op.id, false) };
        Recorded { op: RegisterOp { call: place(each.op.id, true), ret, ..each.op }, ..each.clone() }
    };
    recorded.iter().map(placed).collect()
}

/// What is certain after some events: operations that have returned are complete, others are open.
fn known(recorded: &[Recorded], seen: &[Event]) -> RegisterHistory {
    let mut history = RegisterHistory::default();
    for each in recorded {
        let id = each.op.id;
        let is_seen = |completed: bool| seen.iter().any(|e| e.op == id && (e.kind != Kind::Invoke) == completed);
        if !is_seen(false) {
            continue;
        }
        let is_read = matches!(each.op.action, Action::Read(_));
        let is_refused = each.kind == Some(Kind::Fail) && !is_read;
        if is_refused && is_seen(true) {
            history.aborted.extend(each.op.action.written().map(|value| (id, value)));
            continue;
        }
        let is_complete = is_seen(true) && !each.op.is_pending();
        if is_complete {
            history.ops.push(each.op);
        } else if !(is_read || is_refused && each.asked.0 == "cas") {
            history.ops.push(RegisterOp { ret: NEVER, ..each.op });
        } else if is_refused {
            let (from, to) = each.asked.1.trim_matches(['[', ']']).split_once(',').expect("a pair");
            let action = Action::Cas(from.parse().expect("a number"), to.parse().expect("a number"));
            history.ops.push(RegisterOp { action, ..each.op });
        }
    }
    history.values = 1024;
    history
}

fn is_violation(history: &RegisterHistory) -> bool {
    match judge(history) {
        Outcome::Violation(_) => true,
        Outcome::Linearizable => false,
        Outcome::Undecided => panic!("values are unique: {history:?}"),
    }
}

struct Counts {
    violated: u32,
    before_the_end: u32,
}

/// Feeds a history event by event, and compares what is said after each with what is then certain.
fn compare(case: u64, random: &mut Random, recorded: &[Recorded], exhaustive: bool, counts: &mut Counts) {
    let events = events(random, recorded);
    let recorded = &placed(recorded, &events);
    let sweeps = random.pick(&[0, 30, 100]);
    let mut online = OnlineRegisters::new(&READING);
    let mut was_violated = false;
    for (row, event) in events.iter().enumerate() {
        let broken = online.feed(&Batch(std::slice::from_ref(event))).expect("a well-formed history");
        if random.chance(sweeps) {
            online.sweep();
        }
        let is_violated = matches!(online.watched()[0].standing(), Standing::Violated(_));
        assert_eq!(broken.is_some(), is_violated && !was_violated, "case {case}: told once, and for good");
        let certain = known(recorded, &events[..=row]);
        let expected = is_violation(&certain);
        assert_eq!(is_violated, expected, "case {case}: after event {row} of {events:#?}");
        if exhaustive {
            assert_eq!(is_linearizable(&certain.ops, 0), !expected, "case {case}: {certain:?}");
        }
        if is_violated && !was_violated {
            counts.before_the_end += u32::from(row + 1 < events.len());
        }
        was_violated = is_violated;
    }
    let whole = known(recorded, &events);
    let standing = online.watched().first().map_or(Standing::Linearizable, |watched| watched.standing());
    assert_eq!(matches!(standing, Standing::Violated(_)), is_violation(&whole), "case {case}: {events:#?}");
    assert_ne!(standing, Standing::NotUnique);
    assert_eq!(online.watched().first().map_or(0, |watched| watched.ops), whole.ops.len());
    counts.violated += u32::from(is_violation(&whole));
}

#[test]
fn says_it_as_soon_as_nothing_can_mend_it() {
    let mut random = Random(11);
    let mut counts = Counts { violated: 0, before_the_end: 0 };
    for case in 0..scaled(200_000) {
        let history = random_history(&mut random, Shape { ops_max: 8, values: 0, negations: false });
        let recorded = recorded(&mut random, &history, history.values + 8);
        compare(case, &mut random, &recorded, case % 8 == 0, &mut counts);
    }
    let Counts { violated, before_the_end } = counts;
    assert!(violated > scaled(20_000) && before_the_end > scaled(10_000), "{violated}, {before_the_end}");
}

#[test]
fn forgets_only_what_cannot_matter() {
    let mut random = Random(12);
    let mut counts = Counts { violated: 0, before_the_end: 0 };
    for case in 0..scaled(6_000) {
        let mut history = random_history(&mut random, Shape { ops_max: 60, values: 0, negations: false });
        let values = history.values;
        for _ in 0..random.pick(&[0, 1, 1, 2]) {
            let at = random.below(history.ops.len().max(1) as u64) as usize;
            if let Some(Action::Read(found)) = history.ops.get_mut(at).map(|op| &mut op.action) {
                *found = found.saturating_sub(random.below(6) as u32);
            }
        }
        let recorded = recorded(&mut random, &history, values + 60);
        compare(case, &mut random, &recorded, false, &mut counts);
    }
    assert!((scaled(1_000)..scaled(5_500)).contains(&counts.violated), "{} violations", counts.violated);
}

#[test]
fn values_written_twice_are_left_alone_or_judged_rightly() {
    let mut random = Random(13);
    let (mut decided, mut violated) = (0, 0);
    for case in 0..scaled(200_000) {
        let values = random.pick(&[3, 6, 12]);
        let history = random_history(&mut random, Shape { ops_max: 7, values, negations: false });
        let recorded = recorded(&mut random, &history, 40);
        let events = events(&mut random, &recorded);
        let mut online = OnlineRegisters::new(&READING);
        for event in &events {
            online.feed(&Batch(std::slice::from_ref(event))).expect("a well-formed history");
            online.sweep();
        }
        let expected = is_linearizable(&known(&placed(&recorded, &events), &events).ops, 0);
        match online.watched().first().map_or(Standing::Linearizable, |watched| watched.standing()) {
            Standing::NotUnique => continue,
            Standing::Linearizable => assert!(expected, "case {case}: {events:#?}"),
            Standing::Violated(_) => {
                assert!(!expected, "case {case}: {events:#?}");
                violated += 1;
            }
        }
        decided += 1;
    }
    assert!(decided > scaled(30_000) && violated > scaled(5_000), "{decided} decided, {violated} violated");
}

fn event(time: i64, op: u32, kind: Kind, f: &'static str, value: &str) -> Event {
    Event { time, op, kind, f, value: value.to_owned(), error: None }
}

#[test]
fn remembers_what_is_open_and_no_more() {
    let mut online = OnlineRegisters::new(&READING);
    let mut most = 0;
    for i in 0..scaled(100_000_u32).max(5_000) {
        let (time, value) = (i64::from(i) * 10, (i + 1).to_string());
        let found = if i % 3 == 2 { "cas" } else { "write" };
        let asked = if found == "cas" { format!("[{i},{value}]") } else { value.clone() };
        let batch = [
            event(time, 1, Kind::Invoke, found, &asked),
            event(time + 1, 1, Kind::Ok, found, &asked),
            event(time + 2, 1, Kind::Invoke, "read", "null"),
            event(time + 3, 1, Kind::Ok, "read", &value),
        ];
        assert_eq!(online.feed(&Batch(&batch)), Ok(None));
        most = most.max(online.remembered());
    }
    assert!(most < 500, "{most}");
}

#[test]
fn one_chain_of_updates_is_not_remembered_either() {
    let mut online = OnlineRegisters::new(&READING);
    let count = scaled(50_000_u32).max(5_000);
    for i in 0..count {
        let asked = format!("[{i},{}]", i + 1);
        let time = i64::from(i) * 10;
        let batch = [event(time, 1, Kind::Invoke, "cas", &asked), event(time + 1, 1, Kind::Ok, "cas", &asked)];
        assert_eq!(online.feed(&Batch(&batch)), Ok(None));
    }
    assert!(online.remembered() < 500, "{}", online.remembered());
    let late = [event(600_000, 2, Kind::Invoke, "read", "null"), event(600_001, 2, Kind::Ok, "read", "7")];
    let broken = online.feed(&Batch(&late)).expect("well-formed");
    assert_eq!(broken.map(|broken| broken.event), Some(2 * count));
}

#[test]
fn at_one_moment_the_order_of_events_decides() {
    let write = [event(5, 2, Kind::Invoke, "write", "7")];
    let read = [event(5, 1, Kind::Invoke, "read", "null"), event(5, 1, Kind::Ok, "read", "7")];
    let mut online = OnlineRegisters::new(&READING);
    assert_eq!(online.feed(&Batch(&write)), Ok(None));
    assert_eq!(online.feed(&Batch(&read)), Ok(None));
    let broken = OnlineRegisters::new(&READING).feed(&Batch(&read)).expect("well-formed");
    assert_eq!(broken.map(|broken| (broken.key, broken.event)), Some((Some("x".into()), 0)));
}

#[test]
fn texts_are_values_too() {
    let mut online = OnlineRegisters::new(&READING);
    let rows = [
        event(0, 1, Kind::Invoke, "write", "\"a\""),
        event(1, 1, Kind::Ok, "write", "\"a\""),
        event(2, 1, Kind::Invoke, "cas", "[\"a\",{\"n\":[1,2]}]"),
        event(3, 1, Kind::Ok, "cas", "[\"a\",{\"n\":[1,2]}]"),
        event(4, 1, Kind::Invoke, "read", "null"),
        event(5, 1, Kind::Ok, "read", "\"a\""),
    ];
    assert_eq!(online.feed(&Batch(&rows)).expect("well-formed").map(|broken| broken.event), Some(4));
}

#[test]
fn broken_rules_are_told_by_row() {
    let refused = |rows: &[Event]| OnlineRegisters::new(&READING).feed(&Batch(rows)).expect_err("malformed");
    let twice = [event(0, 1, Kind::Invoke, "read", "null"), event(1, 1, Kind::Invoke, "read", "null")];
    assert_eq!(refused(&twice).row, 1);
    assert_eq!(refused(&[event(0, 1, Kind::Ok, "read", "1")]).row, 0);
    assert_eq!(refused(&[event(3, 1, Kind::Invoke, "read", "1"), event(2, 2, Kind::Invoke, "read", "1")]).row, 1);
    assert_eq!(refused(&[event(0, 1, Kind::Invoke, "add", "1")]).row, 0);
    assert_eq!(refused(&[event(0, 1, Kind::Invoke, "cas", "1")]).row, 0);
}

#[test]
fn a_refusal_that_says_nothing_more_is_handed_on_if_it_is_to_count() {
    let reading = Reading { failed_cas: FailedCas::Assert, ..READING };
    let mut online = OnlineRegisters::new(&reading);
    let rows = [event(0, 1, Kind::Invoke, "cas", "[1,2]"), event(1, 1, Kind::Fail, "cas", "[1,2]")];
    assert_eq!(online.feed(&Batch(&rows)), Ok(None));
    assert_eq!(online.watched()[0].standing(), Standing::NotUnique);
}
