//! Reads the objects of a history from its events.
use super::Object;
use crate::events::{Events, Kind, Malformed, invocations_by_key};
use crate::intern::FastMap;
use crate::model::{BEFORE, NEVER, Timed};
use crate::models::{Call, Readable, Unreadable};
use crate::parallel;
use crate::refusal::Reason;

/// Reads the objects of a history. If `by_key` is set, each key is a separate object; otherwise keys are ignored.
pub fn read<'a, M: Readable + Clone + Send>(
    events: &'a impl Events,
    model: &M,
    by_key: bool,
) -> Result<Vec<Object<'a, M>>, Malformed> {
    read_after(events, model, by_key, &[])
}

/// Like `read`, but prepends the setup operations in `before` to each object's history. Each setup operation is a
/// (function, argument) pair.
///
/// Setup operations give objects their initial contents, so the checkers need no special support for initial values.
pub fn read_after<'a, M: Readable + Clone + Send>(
    events: &'a impl Events,
    model: &M,
    by_key: bool,
    before: &[(String, String)],
) -> Result<Vec<Object<'a, M>>, Malformed> {
    let mut groups = invocations_by_key(events);
    if !by_key {
        let mut rows: Vec<u32> = groups.into_iter().flat_map(|(_, rows)| rows).collect();
        rows.sort_unstable();
        groups = vec![(None, rows)];
    }
    let objects = parallel::map(&groups, |(key, rows)| {
        let mut model = model.clone();
        let mut ops = Vec::with_capacity(before.len() + rows.len());
        for (f, argument) in before {
            let call = Call { f, argument: Some(argument), result: Some(None) };
            let op = model.read(call).map_err(|wrong| Malformed::at(0, format!("initial: {}", wrong.message)))?;
            ops.extend(op.map(|op| Timed { call: 0, ret: 0, op, id: BEFORE }));
        }
        let held = ops.len();
        for &row in rows {
            read_op(events, &mut model, row, &mut ops)?;
        }
        // The setup operations run sequentially, before all others.
        let (before, ops_of_clients) = ops.split_at_mut(held);
        let first = ops_of_clients.iter().map(|timed| timed.call).min().unwrap_or_default();
        for (place, timed) in (first - held as i64..).zip(before) {
            (timed.call, timed.ret) = (place, place);
        }
        Ok(split(*key, &model, ops))
    });
    let mut all = Vec::with_capacity(objects.len());
    for parts in objects {
        all.append(&mut parts?);
    }
    Ok(all)
}

fn read_op<M: Readable>(
    events: &impl Events,
    model: &mut M,
    id: u32,
    ops: &mut Vec<Timed<M::Op>>,
) -> Result<(), Malformed> {
    let row = id as usize;
    let completion = events.partner(row);
    let kind = completion.map_or(Kind::Info, |row| events.kind(row));
    let found_empty = kind == Kind::Fail
        && M::NULL_IF_EMPTY == Some(events.f(row))
        && completion.and_then(|row| Reason::of(events.error(row))).is_some_and(Reason::is_empty);
    let kind = if found_empty { Kind::Ok } else { kind };
    let done = completion.filter(|_| kind == Kind::Ok);
    let result = done.map(|row| if found_empty { None } else { events.value(row) });
    let call = Call { f: events.f(row), argument: events.value(row), result };
    let ret = done.map_or(NEVER, |row| row as i64);
    let timed = |op| Timed { call: i64::from(id), ret, op, id };
    let wrong = |Unreadable { message, unknown_f }| Malformed { row: done.unwrap_or(row), message, unknown_f };
    if call.f == "drain" {
        if kind != Kind::Fail {
            ops.extend(model.drain(call).map_err(wrong)?.into_iter().map(timed));
        }
        return Ok(());
    }
    let op = model.read(call).map_err(wrong)?;
    ops.extend(op.filter(|_| kind != Kind::Fail).map(timed));
    Ok(())
}

/// Splits the operations into independent groups of objects, so that no operation touches two groups.
fn split<'a, M: Readable + Clone>(key: Option<&'a str>, model: &M, ops: Vec<Timed<M::Op>>) -> Vec<Object<'a, M>> {
    let touched: Vec<Vec<u32>> = ops.iter().map(|timed| model.objects(&timed.op)).collect();
    let empty = || Object { key, model: model.clone(), ops: Vec::new() };
    let mut parts = vec![empty()];
    for (timed, group) in ops.into_iter().zip(groups_of(&touched)) {
        if group == parts.len() {
            parts.push(empty());
        }
        parts[group].ops.push(timed);
    }
    parts
}

/// Returns the group of each operation, given the objects that it touches. Groups are numbered as they first appear.
fn groups_of(touched: &[Vec<u32>]) -> Vec<usize> {
    let mut parent: FastMap<u32, u32> = FastMap::default();
    fn root(parent: &mut FastMap<u32, u32>, of: u32) -> u32 {
        let mut at = of;
        while let Some(&up) = parent.get(&at).filter(|&&up| up != at) {
            at = up;
        }
        parent.insert(of, at);
        at
    }
    for objects in touched {
        for pair in objects.windows(2) {
            let (a, b) = (root(&mut parent, pair[0]), root(&mut parent, pair[1]));
            parent.insert(b, a);
        }
    }
    let mut groups: FastMap<Option<u32>, usize> = FastMap::default();
    let group_of = |objects: &Vec<u32>| {
        let next = groups.len();
        *groups.entry(objects.first().map(|&object| root(&mut parent, object))).or_insert(next)
    };
    touched.iter().map(group_of).collect()
}
