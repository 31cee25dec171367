//! Checker for identifiers that must be unique.
use super::confirm;
use super::object::{Object, Op, Outcome, each_key, short};
use super::report::Report;
use crate::events::{Events, Malformed};
use crate::intern::FastMap;
use crate::json;

/// The first two operations that received the same identifier.
struct Given {
    first: Op,
    second: Option<Op>,
    times: u32,
}

pub fn check_unique_ids(events: &impl Events) -> Result<Report, Malformed> {
    each_key(events, check)
}

fn check<E: Events>(object: &Object<'_, E>) -> Result<Report, Malformed> {
    let mut given: FastMap<&str, u32> = FastMap::default();
    let mut twice: Vec<(&str, Given)> = Vec::new();
    let mut twice_at: FastMap<&str, usize> = FastMap::default();
    let (mut acknowledged, mut range) = (0, Range::default());
    for op in object.ops() {
        if object.f(&op) != "generate" {
            return Err(object.unknown_f(&op, "a generator of identifiers", "generate"));
        }
        if op.outcome != Outcome::Ok {
            continue;
        }
        acknowledged += 1;
        let id = object.answer(&op).ok_or_else(|| object.malformed_answer(&op, "a generate returned no identifier"))?;
        range.take(id);
        let first = *given.entry(id).or_insert(op.row);
        if first != op.row {
            let place = *twice_at.entry(id).or_insert(twice.len());
            if place == twice.len() {
                twice.push((id, Given { first: object.op(first), second: None, times: 1 }));
            }
            let given = &mut twice[place].1;
            given.second.get_or_insert(op);
            given.times += 1;
        }
    }
    let mut report = Report::default();
    report.count("attempted", object.len());
    report.count("acknowledged", acknowledged);
    if let Range { least: Some(least), greatest: Some(greatest) } = range {
        report.notes.push(("range", format!("{least}..{greatest}")));
    }
    for (id, given) in &twice {
        report.find("duplicate", id, || explain(object, id, given));
    }
    confirm::unique_ids(object, &mut report);
    if acknowledged < 2 {
        report.unproven("fewer than two identifiers were generated");
    }
    Ok(report)
}

fn explain<E: Events>(object: &Object<'_, E>, id: &str, given: &Given) -> (String, Vec<u32>) {
    let second = given.second.unwrap_or(given.first);
    let got = |op: &Op| format!("process {} at {}", object.who(op.row), object.at(op.ret));
    let times = if given.times > 2 { format!(", {} times in all", given.times) } else { String::new() };
    let explanation = format!("{} was given to {} and to {}{times}.", short(id), got(&given.first), got(&second));
    (explanation, vec![given.first.row, second.row])
}

/// The range of the integer identifiers.
#[derive(Default)]
struct Range {
    least: Option<i128>,
    greatest: Option<i128>,
}

impl Range {
    fn take(&mut self, id: &str) {
        if let Some(number) = json::integer(id) {
            self.least = Some(self.least.map_or(number, |least| least.min(number)));
            self.greatest = Some(self.greatest.map_or(number, |greatest| greatest.max(number)));
        }
    }
}
