//! Reads the registers of a history from its events.
use super::decide::Proof;
use super::explain::Labels;
use super::op::{Action, RegisterHistory, RegisterOp, Value};
use super::refusals;
use crate::events::{Events, Invocations, Kind, Malformed, moment};
use crate::intern::Interner;
use crate::json;
use crate::model::NEVER;
use crate::parallel;
use crate::refusal::Reason;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedCas {
    /// Ignores the failed compare-and-set, because a value mismatch cannot be distinguished from other errors. However,
    /// an error that describes the state is always checked.
    Drop,
    /// Treats the failure as proof of a mismatch: at some moment during the operation, the register did not hold the
    /// expected value.
    Assert,
    /// Ignores even a reported mismatch, unless it has the value. Only linearizability can place such a refusal.
    Ignore,
}

impl FailedCas {
    /// Returns whether a compare-and-set that failed without a value shows that the expected value was absent.
    pub(super) fn is_mismatch(self, reason: Option<Reason>) -> bool {
        self == FailedCas::Assert || (self == FailedCas::Drop && reason == Some(Reason::Mismatch))
    }
}

/// Options for reading a history of registers.
#[derive(Clone, Debug)]
pub struct Reading<'a> {
    /// The value before the first write, as canonical JSON text.
    pub initial: &'a str,
    pub failed_cas: FailedCas,
    /// Whether compare-and-set is a supported operation.
    pub has_cas: bool,
}

/// One key's operations. The id of an operation is the row of its invocation.
pub struct Register<'a, E> {
    pub key: Option<&'a str>,
    pub history: RegisterHistory,
    /// The first refusal that reported the value that it expected.
    contradictory: Option<RegisterOp>,
    texts: Vec<&'a str>,
    events: &'a E,
}

impl<E: Events> Labels for Register<'_, E> {
    fn process(&self, id: u32) -> i64 {
        self.events.process(id as usize)
    }

    fn value(&self, value: Value) -> String {
        self.texts.get(value as usize).map_or_else(String::new, |text| (*text).to_owned())
    }

    fn moment(&self, row: i64) -> String {
        moment(self.events, row)
    }
}

impl<'a, E: Events> Register<'a, E> {
    /// Returns a refusal that contradicts itself, which no consistency model allows.
    pub fn contradiction(&self) -> Option<Proof> {
        refusals::contradiction(self.contradictory?, self)
    }

    /// Reads all registers of a history, in order of first appearance.
    ///
    /// Every thread scans all rows in order and processes the rows of its own keys. Reading key by key would access
    /// every column randomly, and a history with a thousand keys would then take three times as long as a history with
    /// one key.
    pub fn read_all(events: &'a E, reading: &Reading<'a>) -> Result<Vec<Register<'a, E>>, Malformed> {
        let invocations = Invocations::of(events);
        let shards = rayon::current_num_threads().clamp(1, invocations.keys.len().max(1));
        let read = parallel::map_indices(shards, &|shard| read_shard(events, reading, &invocations, shard, shards));
        let first_wrong = read.iter().filter_map(|shard| shard.as_ref().err()).min_by_key(|malformed| malformed.row);
        if let Some(malformed) = first_wrong {
            return Err(malformed.clone());
        }
        let mut parts: Vec<_> = read.into_iter().flatten().map(Vec::into_iter).collect();
        let of_key = |key: usize| parts[key % shards].next();
        Ok((0..invocations.keys.len()).filter_map(of_key).collect())
    }
}

/// Reads the registers whose number is `shard` modulo `shards`.
fn read_shard<'a, E: Events>(
    events: &'a E,
    reading: &Reading<'a>,
    invocations: &Invocations<'a>,
    shard: usize,
    shards: usize,
) -> Result<Vec<Register<'a, E>>, Malformed> {
    let own = || (shard..invocations.keys.len()).step_by(shards);
    let mut readers: Vec<(Reader<'a, '_, E>, RegisterHistory)> = own()
        .map(|key| {
            let count = invocations.counts[key];
            let values = Interner::new(reading.initial, count);
            let reader = Reader { events, reading, values, contradictory: None };
            (reader, RegisterHistory { ops: Vec::with_capacity(count), ..RegisterHistory::default() })
        })
        .collect();
    for &(row, key) in invocations.rows.iter().filter(|(_, key)| *key as usize % shards == shard) {
        let (reader, history) = &mut readers[key as usize / shards];
        reader.add(history, row)?;
    }
    let register = |(key, (reader, mut history)): (usize, (Reader<'a, '_, E>, RegisterHistory))| {
        let texts = reader.values.into_texts();
        history.values = texts.len() as Value;
        Register { key: invocations.keys[key], history, contradictory: reader.contradictory, texts, events }
    };
    Ok(own().zip(readers).map(register).collect())
}

struct Reader<'a, 'r, E> {
    events: &'a E,
    reading: &'r Reading<'a>,
    values: Interner<'a>,
    contradictory: Option<RegisterOp>,
}

impl<'a, E: Events> Reader<'a, '_, E> {
    fn add(&mut self, history: &mut RegisterHistory, id: u32) -> Result<(), Malformed> {
        let (events, row) = (self.events, id as usize);
        let completion = events.partner(row);
        let kind = completion.map_or(Kind::Info, |row| events.kind(row));
        let call = row as i64;
        let ret = completion.filter(|_| kind != Kind::Info).map_or(NEVER, |row| row as i64);
        let mut push = |action: Action| history.ops.push(RegisterOp { call, ret, action, id });
        let reason = completion.filter(|_| kind == Kind::Fail).and_then(|row| Reason::of(events.error(row)));
        let reported = reason.and_then(|reason| reason.value(self.reading.initial == "null"));
        match (events.f(row), kind) {
            ("read", Kind::Ok) => push(Action::Read(self.number(completion.and_then(|row| events.value(row))))),
            ("read", Kind::Fail) if reported.is_some() => push(Action::Read(self.number(reported))),
            ("read", _) => {}
            ("write", Kind::Fail) => history.aborted.push((id, self.number(events.value(row)))),
            ("write", _) => push(Action::Write(self.number(events.value(row)))),
            ("cas", _) if self.reading.has_cas => {
                let Some((from, to)) = events.value(row).and_then(json::pair) else {
                    let found = events.value(row).unwrap_or("null");
                    return Err(Malformed::at(row, format!("a cas needs the value [expected, new], not {found}")));
                };
                let (from, to) = (self.values.number(from), self.values.number(to));
                if kind != Kind::Fail {
                    push(Action::Cas(from, to));
                    return Ok(());
                }
                let found = reported.map(|value| self.values.number(value));
                // A store may refuse every compare-and-set of a missing key, even one that expects null.
                if found == Some(from) && reason != Some(Reason::Missing) {
                    self.contradictory.get_or_insert(RegisterOp { call, ret, action: Action::Not(from), id });
                }
                match found {
                    Some(found) => push(Action::Read(found)),
                    None if self.reading.failed_cas.is_mismatch(reason) => push(Action::Not(from)),
                    None => {}
                }
                history.aborted.push((id, to));
            }
            (f, _) => {
                let known = if self.reading.has_cas { "read, write and cas" } else { "read and write" };
                return Err(Malformed::unknown_f(row, format!("a register supports {known}, not {f:?}")));
            }
        }
        Ok(())
    }

    fn number(&mut self, value: Option<&'a str>) -> Value {
        self.values.number(value.unwrap_or("null"))
    }
}
