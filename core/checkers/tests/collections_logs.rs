//! Tests the log checker against the definition of each anomaly of a single log.
//!
//! `tests/checkers/test_kafka_brute_force.py` covers transactions with unknown outcomes, and the consumer group.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::collections::{CaughtUp, Finding, LogOptions, Report, check_log};
use crate::events::Kind;
use crate::limits::Limits;
use crate::tests::collections::{Draft, Source, counted, found, proof, table};
use crate::tests::common::table::Table;
use crate::tests::common::{Random, scaled_by};

/// One thing done: key, offset and value.
type At = (u64, Option<i64>, u64);

#[derive(Clone, Debug, Default)]
struct Effects {
    sent: Vec<At>,
    polled: Vec<At>,
}

/// Two logs, three consumers with positions of their own; each process is one client, one operation after the other.
fn random_log(random: &mut Random) -> (Vec<Draft>, Vec<Effects>, bool) {
    let mut source = Source::new(random);
    let mut logs: [Vec<u64>; 2] = [vec![], vec![]];
    let mut positions = [[0usize; 2]; 3];
    let (mut drafts, mut effects, mut clean): (Vec<Draft>, Vec<Effects>, bool) = (vec![], vec![], true);
    let mut free = [i64::MIN / 2; 3];
    let mut names = [0i64, 1, 2];
    for number in 0..source.random.below(11) {
        let who = source.random.below(3) as usize;
        let mut draft = source.next("txn", "", names[who]);
        draft.call = draft.call.max(free[who] + 1);
        draft.ret = draft.ret.max(draft.call);
        source.at = source.at.max(draft.call);
        free[who] = draft.ret;
        let mut done = Effects::default();
        let happens = source.happens(draft.kind);
        let (mut asked, mut answer) = (vec![], vec![]);
        for part in 0..1 + source.random.below(2) {
            let key = source.random.below(2);
            let log = &mut logs[key as usize];
            if source.random.chance(50) {
                let value = 10 * number + part;
                let mut offset = log.len() as i64;
                if happens {
                    log.push(value);
                }
                if source.random.chance(source.corrupt / 3) {
                    clean = false;
                    match source.random.below(3) {
                        0 => offset = source.random.below(5) as i64,
                        1 => drop(log.pop()),
                        _ => log.insert(0, value),
                    }
                }
                let has_offset = !source.random.chance(10);
                asked.push(format!("[\"send\",{key},{value}]"));
                let place = if has_offset { offset.to_string() } else { "null".to_owned() };
                answer.push(format!("[\"send\",{key},[{place},{value}]]"));
                done.sent.push((key, has_offset.then_some(offset), value));
                continue;
            }
            let position = &mut positions[who][key as usize];
            if source.random.chance(source.corrupt / 3) {
                clean = false;
                *position = source.random.below(4) as usize;
            }
            let until = log.len().min(*position + source.random.below(4) as usize);
            let mut got: Vec<(i64, u64)> = (*position..until).map(|at| (at as i64, log[at])).collect();
            if source.random.chance(source.corrupt / 5) {
                clean = false;
                got.push((source.random.below(5) as i64, 99));
            }
            *position = until.max(*position);
            asked.push("[\"poll\"]".to_owned());
            let pairs: Vec<String> = got.iter().map(|(offset, value)| format!("[{offset},{value}]")).collect();
            answer.push(format!("[\"poll\",{{\"{key}\":[{}]}}]", pairs.join(",")));
            done.polled.extend(got.iter().map(|&(offset, value)| (key, Some(offset), value)));
        }
        (draft.asked, draft.answer) =
            (crate::tests::collections::list(&asked), crate::tests::collections::list(&answer));
        if draft.kind != Kind::Ok {
            done.polled.clear();
            done.sent.iter_mut().for_each(|sent| sent.1 = None);
        }
        if draft.kind == Kind::Info {
            names[who] += 3;
        }
        if draft.kind != Kind::Ok {
            positions[who] = [0, 0];
        }
        drafts.push(draft);
        effects.push(done);
    }
    (drafts, effects, clean)
}

/// What the definition finds in one history.
#[derive(Default, Debug, PartialEq)]
struct Expected {
    lost: BTreeSet<(u64, u64)>,
    unseen: usize,
    /// The indeterminate transactions of which only a part was polled.
    partial: usize,
    reordered: BTreeSet<(u64, u64)>,
    made_up: usize,
    precommitted: usize,
    at_two_offsets: bool,
    at_one_offset: bool,
}

fn checked(table: &Table, caught_up: CaughtUp) -> Report {
    let limits = Limits::within(Duration::from_secs(3600), usize::MAX);
    check_log(table, LogOptions { caught_up, compares_sends: true }, limits).expect("they are logs")
}

/// Whether an operation had been acknowledged before `time`, or a poll had returned one of its messages.
fn had_committed(drafts: &[Draft], effects: &[Effects], i: usize, time: i64) -> bool {
    let is_its = |polled: &At| effects[i].sent.iter().any(|sent| (sent.0, sent.2) == (polled.0, polled.2));
    let is_shown = (0..drafts.len()).any(|j| drafts[j].ret < time && effects[j].polled.iter().any(is_its));
    drafts[i].may_have_happened() && (drafts[i].end() < time || is_shown)
}

/// The offset of a sent message, according to its send or else to the first poll.
fn place(effects: &[Effects], sent: &At) -> Option<i64> {
    let mut polled = effects.iter().flat_map(|effects| &effects.polled);
    sent.1.or_else(|| polled.find(|polled| (polled.0, polled.2) == (sent.0, sent.2))?.1)
}

fn expected(drafts: &[Draft], effects: &[Effects]) -> Expected {
    let mut expected = Expected::default();
    let ok = || (0..drafts.len()).filter(|&i| drafts[i].is_ok());
    let sends = || (0..drafts.len()).flat_map(|i| effects[i].sent.iter().map(move |sent| (i, *sent)));
    let polls = || ok().flat_map(|i| effects[i].polled.iter().map(move |polled| (i, *polled)));
    let mut places: Vec<At> = polls().map(|(_, polled)| polled).collect();
    places.extend(sends().filter(|(i, sent)| drafts[*i].is_ok() && sent.1.is_some()).map(|(_, sent)| sent));
    expected.at_two_offsets = places.iter().any(|a| places.iter().any(|b| (a.0, a.2) == (b.0, b.2) && a.1 != b.1));
    expected.at_one_offset = places.iter().any(|a| places.iter().any(|b| (a.0, a.1) == (b.0, b.1) && a.2 != b.2));
    for (i, (key, offset, value)) in sends().filter(|(i, _)| drafts[*i].is_ok()) {
        if polls().any(|(_, polled)| (polled.0, polled.2) == (key, value)) {
            continue;
        }
        let is_later = |polled: At| match offset {
            Some(_) => polled.1 > offset,
            None => {
                sends().filter(|(j, sent)| drafts[*j].may_have_happened() && sent.2 == polled.2).any(|(j, sent)| {
                    (j == i && sent.2 > value) || (j != i && had_committed(drafts, effects, i, drafts[j].call))
                })
            }
        };
        if polls().any(|(_, polled)| polled.0 == key && is_later(polled)) {
            expected.lost.insert((key, value));
        } else {
            expected.unseen += 1;
        }
        assert!(drafts[i].is_ok());
    }
    for i in (0..drafts.len()).filter(|&i| drafts[i].kind == Kind::Info) {
        let is_polled = |sent: &At| place(effects, sent).is_some();
        expected.partial +=
            usize::from(effects[i].sent.iter().any(is_polled) && !effects[i].sent.iter().all(is_polled));
    }
    for (i, (key, _, value)) in polls() {
        let send = sends().find(|(_, sent)| (sent.0, sent.2) == (key, value)).map(|(send, _)| send);
        expected.precommitted += usize::from(send == Some(i));
        let is_possible =
            send.map(|send| &drafts[send]).is_some_and(|send| send.may_have_happened() && send.call <= drafts[i].ret);
        expected.made_up += usize::from(!is_possible);
    }
    expected
}

/// By definition, for histories in which every message has one place.
fn reordered(drafts: &[Draft], effects: &[Effects]) -> BTreeSet<(u64, u64)> {
    let sends = || (0..drafts.len()).flat_map(|i| effects[i].sent.iter().map(move |sent| (i, *sent)));
    let place = |sent: &At| place(effects, sent);
    let mut found = BTreeSet::new();
    for (i, second) in sends().filter(|(i, _)| drafts[*i].may_have_happened()) {
        for (_, first) in sends().filter(|(j, _)| *j != i && had_committed(drafts, effects, *j, drafts[i].call)) {
            let is_behind = matches!((place(&first), place(&second)), (Some(a), Some(b)) if a > b);
            if first.0 == second.0 && is_behind {
                found.insert((second.0, second.2));
            }
        }
    }
    found
}

/// Jumps of each process within each log, with whether they were made within one operation: back, and ahead past a
/// message known to be there.
fn jumps(drafts: &[Draft], effects: &[Effects]) -> [usize; 4] {
    let ok = || (0..drafts.len()).filter(|&i| drafts[i].is_ok());
    let known: BTreeSet<(u64, i64)> = ok()
        .flat_map(|i| effects[i].sent.iter().chain(&effects[i].polled))
        .filter_map(|at| at.1.map(|offset| (at.0, offset)))
        .collect();
    let mut counts = [0; 4];
    for process in 0..100 {
        for key in 0..2 {
            let mut last: Option<(i64, usize)> = None;
            for i in (0..drafts.len()).filter(|&i| drafts[i].process == process) {
                if !drafts[i].is_ok() {
                    last = None;
                    continue;
                }
                for polled in effects[i].polled.iter().filter(|polled| polled.0 == key) {
                    let offset = polled.1.expect("polled messages have a place");
                    if let Some((before, by)) = last {
                        let kind = if by == i { 2 } else { 0 };
                        let is_past = (before + 1..offset).any(|between| known.contains(&(key, between)));
                        counts[kind] += usize::from(offset <= before);
                        counts[kind + 1] += usize::from(offset > before && is_past);
                    }
                    last = Some((offset, i));
                }
            }
        }
    }
    counts
}

/// By definition, for histories in which every message has one place.
fn internal_sends(drafts: &[Draft], effects: &[Effects]) -> usize {
    let of = |i: usize| {
        let placed: Vec<At> =
            effects[i].sent.iter().filter_map(|sent| Some((sent.0, Some(place(effects, sent)?), sent.2))).collect();
        placed.windows(2).filter(|pair| pair[0].0 == pair[1].0 && pair[1].1 <= pair[0].1).count()
    };
    (0..drafts.len()).filter(|&i| drafts[i].may_have_happened()).map(of).sum()
}

#[test]
fn agrees_with_the_definitions() {
    let mut random = Random(10);
    let mut seen = [0usize; 9];
    for case in 0..scaled_by(125, 200_000) {
        let (drafts, effects, clean) = random_log(&mut random);
        let table = table(&drafts, None);
        let report = checked(&table, CaughtUp::Unknown);
        assert!(report.unconfirmed.is_empty(), "case {case}: {:?} {drafts:?}", report.unconfirmed);
        let expected = expected(&drafts, &effects);
        assert_eq!(found(&report, "lost"), expected.lost.len(), "case {case}: {drafts:?}");
        let is_of_unknown = |finding: &&Finding| {
            let sends_it = |i: &usize| effects[*i].sent.iter().any(|sent| sent.2.to_string() == finding.about);
            (0..drafts.len()).filter(sends_it).any(|i| drafts[i].kind == Kind::Info)
        };
        let torn = report.findings.iter().filter(|finding| finding.kind == "torn").filter(is_of_unknown).count();
        assert_eq!(counted(&report, "unseen") + torn, expected.unseen + expected.partial, "case {case}: {drafts:?}");
        assert_eq!(found(&report, "precommitted-read"), expected.precommitted, "case {case}");
        assert_eq!(found(&report, "thin-air") + found(&report, "aborted-read"), expected.made_up, "case {case}");
        assert_eq!(found(&report, "duplicate") > 0, expected.at_two_offsets, "case {case}: {drafts:?}");
        assert_eq!(found(&report, "inconsistent-offset") > 0, expected.at_one_offset, "case {case}: {drafts:?}");
        let kinds = ["nonmonotonic-poll", "poll-skip", "int-nonmonotonic-poll", "int-poll-skip"];
        let jumps = jumps(&drafts, &effects);
        assert_eq!(kinds.map(|kind| found(&report, kind)), jumps, "case {case}: {drafts:?}");
        let reordered = reordered(&drafts, &effects);
        let reported = found(&report, "reordered") + found(&report, "nonmonotonic-send");
        let internal = internal_sends(&drafts, &effects);
        if !expected.at_two_offsets {
            assert_eq!(reported, reordered.len(), "case {case}: {drafts:?}");
            assert_eq!(found(&report, "int-nonmonotonic-send"), internal, "case {case}: {drafts:?}");
        }
        let caught_up = checked(&table, CaughtUp::Acknowledged);
        assert!(caught_up.unconfirmed.is_empty(), "case {case}: {:?} {drafts:?}", caught_up.unconfirmed);
        assert_eq!(found(&caught_up, "lost"), expected.lost.len() + expected.unseen, "case {case}: {drafts:?}");
        if clean {
            // A clean log answers at once, also to the transaction that has not committed yet.
            let is_fine = report.findings.iter().all(|finding| finding.kind == "precommitted-read");
            assert!(is_fine, "case {case}: {:?} in {drafts:?}", report.findings);
        }
        for finding in &report.findings {
            let alone = proof(&drafts, &table, &finding.ops);
            let again = checked(&crate::tests::collections::table(&alone, None), CaughtUp::Unknown);
            assert!(found(&again, finding.kind) > 0, "case {case}: {finding:?} in {drafts:?}");
        }
        let bools = [expected.at_two_offsets, expected.at_one_offset].map(usize::from);
        let counts = [expected.lost.len(), expected.unseen, expected.made_up, bools[0], bools[1]];
        let counts = counts.into_iter().chain([reordered.len(), jumps[0], jumps[1], internal]);
        for (count, found) in seen.iter_mut().zip(counts) {
            *count += usize::from(found > 0);
        }
    }
    assert!(seen.iter().all(|&count| count > scaled_by(125, 500)), "{seen:?}");
}
