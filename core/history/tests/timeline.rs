//! Tests the ordering of events whose timestamps do not ascend.

use crate::read::Format;
use crate::tests::common::{Random, SESSIONS, cases, parse};
use crate::{History, JITTER_NS_MAX, Timeline};

/// Process, whether it is an invocation, and time.
type Event = (i64, bool, i64);

fn history(events: &[Event]) -> History {
    let line = |&(process, invokes, time): &Event| {
        let kind = if invokes { "invoke" } else { "ok" };
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"r\",\"time\":{time}}}\n")
    };
    parse(events.iter().map(line).collect::<String>().as_bytes(), Format::JsonLines).unwrap()
}

/// Where each event stands in time.
fn places(history: &History) -> Vec<usize> {
    let Some(ordered) = history.in_order() else { return (0..history.len()).collect() };
    let mut places = vec![usize::MAX; history.len()];
    (0..ordered.len()).for_each(|row| places[ordered.index(row)] = row);
    assert!(places.iter().all(|&place| place < history.len()), "every event is there");
    assert!(ordered.in_order().is_none() && ordered.problems(1).is_empty(), "it is in order now");
    places
}

fn note(history: &History) -> &str {
    match history.timeline() {
        Timeline::Reordered(reordered) => reordered.note.as_deref().unwrap_or("none"),
        Timeline::Rows => "rows",
        Timeline::Backwards(problem) => &problem.message,
    }
}

#[test]
fn equal_times_leave_the_order_of_events() {
    for time in [0, -1, 7] {
        let all = history(&[(0, true, time), (0, false, time), (1, true, time), (1, false, time)]);
        assert_eq!((places(&all), all.has_times()), (vec![0, 1, 2, 3], false));
    }
    assert!(history(&[(0, true, 1), (0, false, 1), (1, true, 2)]).has_times());
}

#[test]
fn what_a_nemesis_logged_late_moves_no_operation() {
    let all = history(&[(0, true, 1), (0, false, 5), (-1, true, 2), (-1, false, 3), (1, true, 6)]);
    assert_eq!((places(&all), note(&all)), (vec![0, 1, 2, 3, 4], "rows"));
}

#[test]
fn jitter_leaves_operations_concurrent() {
    // By the times process 1 begins before process 0 ends, by the events after; and the other way round.
    for (end, begin) in [(1050, 1020), (1020, 1050)] {
        let mut events = [(0, true, 0), (2, true, 10), (0, false, end), (1, true, begin), (1, false, 2000)];
        if end < begin {
            events.swap(2, 3);
        }
        let all = history(&events);
        let place = |event: Event| places(&all)[events.iter().position(|&other| other == event).unwrap()];
        assert!(place((1, true, begin)) < place((0, false, end)), "{events:?}");
        assert!(note(&all).starts_with("1 event is out of order by up to 0.00003 ms"), "{}", note(&all));
    }
}

#[test]
fn operations_logged_when_they_ended_go_by_their_times() {
    let second = 1_000_000_000;
    let all = history(&[
        (1, true, 1),
        (1, false, 10 * second),
        (3, true, 2),
        (3, false, 12 * second),
        (2, true, 11 * second),
    ]);
    assert_eq!(places(&all), [0, 2, 1, 4, 3]);
    assert!(note(&all).contains("logged as pairs"), "{}", note(&all));
    // At one time, the order of completions does not say when the other began.
    let all = history(&[(1, true, 1), (1, false, 5), (3, true, 5), (3, false, 6), (2, true, 2), (2, false, 7)]);
    assert_eq!(places(&all), [0, 3, 2, 4, 1, 5]);
}

#[test]
fn times_that_run_backwards_tell_nothing() {
    let back = JITTER_NS_MAX + 1;
    let apart = [(0, true, 0), (1, true, back + 5), (0, false, 5), (1, false, back + 6)];
    assert!(note(&history(&apart)).contains("goes backwards: 5 ns after 10000006 ns in an earlier event"));
    assert!(note(&history(&apart.map(|(p, invokes, time)| (p, invokes, time.min(back))))).contains("out of order"));
    let one_process = [(0, true, 7), (0, false, 5)];
    assert!(note(&history(&one_process)).contains("5 ns after 7 ns in the previous event of process 0"));
    assert_eq!(places(&history(&apart)), [0, 1, 2, 3]);
}

#[test]
fn sessions_have_no_order_between_them() {
    let all = parse(SESSIONS.as_bytes(), Format::Sessions).unwrap();
    assert_eq!((places(&all), note(&all)), (vec![0, 3, 1, 4, 2, 5], "none"));
    let mut arrow = Vec::new();
    crate::write::write_arrow(&all, &mut arrow).unwrap();
    assert_eq!(places(&parse(&arrow, Format::Arrow).unwrap()), [0, 3, 1, 4, 2, 5]);
}

/// Clients that do one thing after another, each event logged up to `delay` after its time; `idle` passes in between.
fn delayed(rng: &mut Random, delay: i64, idle: i64) -> Vec<Event> {
    let mut logged: Vec<(i64, Event)> = Vec::new();
    for process in 0..4 {
        let (mut time, mut last) = (rng.below(50) as i64, 0);
        for event in 0..12 {
            last = last.max(time + rng.below(delay as usize) as i64);
            logged.push((last, (process, event % 2 == 0, time)));
            time += if event % 2 == 0 { 1 + rng.below(60) as i64 } else { idle + rng.below(20) as i64 };
        }
    }
    logged.sort_by_key(|&(at, _)| at);
    logged.into_iter().map(|(_, event)| event).collect()
}

#[test]
fn what_precedes_by_jittering_clocks_precedes() {
    let mut rng = Random(21);
    let (mut disordered, mut against_events) = (0, 0);
    let count = cases(400, 4_000) as u32;
    for case in 0..count {
        let (delay, is_idle) = (1 + rng.below(30) as i64, case % 2 == 0);
        let events = delayed(&mut rng, delay, if is_idle { delay } else { 0 });
        let all = history(&events);
        let places = places(&all);
        disordered += u32::from(all.in_order().is_some());
        for (end, &(completer, _, ended)) in events.iter().enumerate().filter(|(_, event)| !event.1) {
            for (begin, &(invoker, _, began)) in events.iter().enumerate().filter(|(_, event)| event.1) {
                let precedes = places[end] < places[begin];
                if completer == invoker {
                    assert_eq!(precedes, end < begin, "case {case}: a process does one thing at a time");
                    continue;
                }
                assert!(!precedes || ended <= began, "case {case}: never against the times");
                assert!(precedes || ended + 2 * delay > began, "case {case}: what is clear stays");
                against_events += u32::from(precedes && end > begin);
                assert!(!precedes || end < begin || !is_idle, "case {case}: nor against the order of events");
            }
        }
    }
    assert!(disordered > count * 3 / 4 && against_events < count, "{disordered}, {against_events}");
}

#[test]
fn pairs_are_exactly_in_the_order_of_their_times() {
    let mut rng = Random(22);
    for case in 0..cases(200, 2_000) {
        // Times are all different: four times the number of the client's moment, and the client.
        let mut pairs: Vec<(i64, i64, i64)> = Vec::new();
        for process in 0..4 {
            let mut time = 0;
            for _ in 0..5 {
                let begin = time + 1 + rng.below(9) as i64;
                time = begin + 1 + rng.below(30) as i64;
                pairs.push((4 * time + process, process, 4 * begin + process));
            }
        }
        pairs.sort_unstable();
        let pair = |&(end, process, begin): &(i64, i64, i64)| [(process, true, begin), (process, false, end)];
        let events: Vec<Event> = pairs.iter().flat_map(pair).collect();
        let mut expected: Vec<usize> = (0..events.len()).collect();
        expected.sort_by_key(|&event| events[event].2);
        let places = places(&history(&events));
        assert!(expected.iter().enumerate().all(|(place, &event)| places[event] == place), "case {case}: {events:?}");
    }
}
