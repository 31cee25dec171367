//! Checker for Adya's G2 on predicates: two conditional inserts that exclude each other both succeeded.
//!
//! Each key has two transactions. Each transaction looks in two tables for a row with that key, and inserts such a row
//! if none exists. The transactions insert into different tables, so the writes do not conflict. If both are
//! acknowledged, each missed the other's insert. That is a cycle of two predicate anti-dependencies, which
//! serializability forbids.
use super::confirm;
use super::object::{Object, Op, Outcome, short, whole};
use super::report::Report;
use super::scan;
use crate::events::{Events, Malformed};
use crate::intern::FastMap;

pub fn check_adya_g2(events: &impl Events) -> Result<Report, Malformed> {
    whole(events, check)
}

#[derive(Default)]
struct Pair {
    attempted: u32,
    inserted: Vec<u32>,
}

fn check<E: Events>(object: &Object<'_, E>) -> Result<Report, Malformed> {
    let mut pairs: Vec<(&str, Pair)> = Vec::new();
    let mut places: FastMap<&str, usize> = FastMap::default();
    for op in object.ops() {
        if object.f(&op) != "insert" {
            return Err(object.unknown_f(&op, "adya-g2", "insert"));
        }
        let key = key(object, &op)?;
        let place = *places.entry(key).or_insert_with(|| {
            pairs.push((key, Pair::default()));
            pairs.len() - 1
        });
        let pair = &mut pairs[place].1;
        pair.attempted += 1;
        if op.outcome == Outcome::Ok {
            pair.inserted.push(op.row);
        }
    }
    let mut report = Report::default();
    report.count("pairs", pairs.len());
    report.count("contended", pairs.iter().filter(|(_, pair)| pair.attempted > 1).count());
    report.count("inserted", pairs.iter().filter(|(_, pair)| !pair.inserted.is_empty()).count());
    for (key, pair) in &pairs {
        if let [first, second, ..] = pair.inserted[..] {
            report.find("G2-predicate", key, || explain(object, key, first, second));
        }
    }
    confirm::adya_g2(object, &mut report);
    let decided = |pair: &Pair| pair.attempted > 1 && !pair.inserted.is_empty();
    if !pairs.iter().any(|(_, pair)| decided(pair)) {
        report.unproven("no key had both a successful insert and a second attempt to insert it");
    }
    Ok(report)
}

/// Returns the event's key. If the event has no key, takes the key from a value in Jepsen's format, `[key, [a, b]]`.
fn key<'a, E: Events>(object: &Object<'a, E>, op: &Op) -> Result<&'a str, Malformed> {
    let text = object.asked(op).unwrap_or("null");
    let own = object.events.key(op.row as usize);
    let found = match own {
        Some(key) => is_row(text).then_some(key),
        None => scan::exactly(text).and_then(|[key, row]| is_row(row).then_some(key)),
    };
    found.ok_or_else(|| {
        let shape = if own.is_some() { "[a, b]" } else { "[key, [a, b]]" };
        object.malformed_call(
            op,
            format!("an insert needs the value {shape} with either a or b null, not {}", short(text)),
        )
    })
}

fn is_row(text: &str) -> bool {
    matches!(scan::exactly(text), Some([a, b]) if (a == "null") != (b == "null"))
}

fn explain<E: Events>(object: &Object<'_, E>, key: &str, first: u32, second: u32) -> (String, Vec<u32>) {
    let did = |row: u32| {
        let op = object.op(row);
        format!("process {} at {}", object.who(row), object.at(op.ret))
    };
    let explanation = format!(
        "Two inserts for key {} were acknowledged, to {} and to {}, although each required the key to be absent.",
        short(key),
        did(first),
        did(second)
    );
    (explanation, vec![first, second])
}
