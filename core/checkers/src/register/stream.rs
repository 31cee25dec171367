//! Online checking of all registers of a history while it is recorded.
//!
//! Events arrive in batches, which are not retained. A process has at most one open operation, so a completion is
//! matched to the open invocation of the same process. Values are stored as 128-bit tokens instead of text: an integer
//! stands for itself, and any other value is fingerprinted. The probability of a collision is negligible, and callers
//! prove a violation from the recorded history before acting on it.
use std::hash::{DefaultHasher, Hasher};

use super::columns::{FailedCas, Reading};
use super::online::{Asked, OnlineRegister, Standing, Token};
use crate::events::{Events, Kind, Malformed};
use crate::intern::FastMap;
use crate::json;
use crate::refusal::Reason;

/// The key and event at which a violation was detected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    pub key: Option<Box<str>>,
    /// The invocation index of the operation that cannot be linearized.
    pub event: u32,
}

#[derive(Debug)]
pub struct Watched {
    pub key: Option<Box<str>>,
    /// The number of operations. As in the offline check, failed writes and reads without a result are not counted.
    pub ops: usize,
    register: OnlineRegister,
    /// Whether a refusal reported a mismatch but no value. Only the offline check can place such refusals.
    pub has_mismatch: bool,
}

impl Watched {
    pub fn standing(&self) -> Standing {
        match self.register.standing() {
            Standing::Linearizable if self.has_mismatch => Standing::NotUnique,
            standing => standing,
        }
    }
}

/// The registers of a history that is being recorded.
pub struct OnlineRegisters {
    has_cas: bool,
    failed_cas: FailedCas,
    initial: Token,
    starts_as_null: bool,
    /// Keys, in the order of their first invocations.
    watched: Vec<Watched>,
    places: FastMap<Box<str>, u32>,
    nameless: Option<u32>,
    open: FastMap<i64, Running>,
    time: i64,
    /// The number of events so far, which is the logical time of the next event.
    events: u32,
}

#[derive(Clone, Copy)]
struct Running {
    place: u32,
    event: u32,
    act: Act,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Act {
    Read,
    Write,
    Cas,
}

impl OnlineRegisters {
    pub fn new(reading: &Reading) -> Self {
        Self {
            has_cas: reading.has_cas,
            failed_cas: reading.failed_cas,
            initial: token(reading.initial),
            starts_as_null: reading.initial == "null",
            watched: Vec::new(),
            places: FastMap::default(),
            nameless: None,
            open: FastMap::default(),
            time: i64::MIN,
            events: 0,
        }
    }

    /// Checks the next batch of events. Returns the first key that violates linearizability, if any.
    ///
    /// The error for a malformed event gives its row in this batch. No more events can be fed after an error.
    pub fn feed(&mut self, events: &impl Events) -> Result<Option<Broken>, Malformed> {
        let mut broken = None;
        for row in 0..events.len() {
            let time = events.time(row);
            if time < self.time {
                return Err(Malformed::at(row, format!("time goes backwards: {time} ns after {} ns", self.time)));
            }
            self.time = time;
            if events.process(row) >= 0 {
                broken = broken.or(self.event(events, row)?);
            }
            self.events += 1;
        }
        Ok(broken)
    }

    pub fn watched(&self) -> &[Watched] {
        &self.watched
    }

    /// Returns the number of operations, values and chains stored for all keys.
    pub fn remembered(&self) -> usize {
        self.open.len() + self.watched.iter().map(|watched| watched.register.remembered()).sum::<usize>()
    }

    /// Immediately discards state that can no longer affect the verdict.
    pub fn sweep(&mut self) {
        for watched in &mut self.watched {
            watched.register.sweep(i64::from(self.events));
        }
    }

    /// Applies `change` to the register at index `place`, passing the current logical time. Returns a violation only if
    /// the register was linearizable before the change and is not linearizable afterwards.
    fn change(&mut self, place: u32, event: u32, change: impl FnOnce(&mut OnlineRegister, i64)) -> Option<Broken> {
        let watched = &mut self.watched[place as usize];
        let before = watched.register.standing();
        change(&mut watched.register, i64::from(self.events));
        let is_new = before == Standing::Linearizable && matches!(watched.standing(), Standing::Violated(_));
        is_new.then(|| Broken { key: watched.key.clone(), event })
    }

    fn event(&mut self, events: &impl Events, row: usize) -> Result<Option<Broken>, Malformed> {
        let process = events.process(row);
        if events.kind(row) == Kind::Invoke {
            let running = self.invoked(events, row)?;
            return match self.open.insert(process, running) {
                None => Ok(None),
                Some(earlier) => {
                    let what = format!(
                        "process {process} invokes an operation while its operation of event {} is still open",
                        earlier.event
                    );
                    Err(Malformed::at(row, what))
                }
            };
        }
        match self.open.remove(&process) {
            Some(running) => Ok(self.completed(events, row, running)),
            None => {
                Err(Malformed::at(row, format!("process {process} records a completion but has no operation open")))
            }
        }
    }

    fn invoked(&mut self, events: &impl Events, row: usize) -> Result<Running, Malformed> {
        let (act, asked) = self.asked(events, row)?;
        let place = self.place(events.key(row));
        let watched = &mut self.watched[place as usize];
        watched.ops += usize::from(act != Act::Read);
        watched.register.invoke(self.events, i64::from(self.events), asked);
        Ok(Running { place, event: self.events, act })
    }

    fn asked(&self, events: &impl Events, row: usize) -> Result<(Act, Asked), Malformed> {
        match events.f(row) {
            "read" => Ok((Act::Read, Asked::Read)),
            "write" => Ok((Act::Write, Asked::Write(token(events.value(row).unwrap_or("null"))))),
            "cas" if self.has_cas => {
                let found = events.value(row).unwrap_or("null");
                let Some((from, to)) = json::pair(found) else {
                    return Err(Malformed::at(row, format!("a cas needs the value [expected, new], not {found}")));
                };
                Ok((Act::Cas, Asked::Cas(token(from), token(to))))
            }
            f => {
                let known = if self.has_cas { "read, write and cas" } else { "read and write" };
                Err(Malformed::unknown_f(row, format!("a register supports {known}, not {f:?}")))
            }
        }
    }

    fn completed(&mut self, events: &impl Events, row: usize, running: Running) -> Option<Broken> {
        let Running { place, event, act } = running;
        let kind = events.kind(row);
        let register = &mut self.watched[place as usize];
        register.ops += usize::from(act == Act::Read && kind == Kind::Ok);
        register.ops -= usize::from(act != Act::Read && kind == Kind::Fail);
        match kind {
            Kind::Ok => {
                let found = if act == Act::Read { token(events.value(row).unwrap_or("null")) } else { 0 };
                self.change(place, event, |register, now| register.ok(event, now, found))
            }
            Kind::Fail if act != Act::Write => self.refused(running, Reason::of(events.error(row))),
            Kind::Fail => self.change(place, event, |register, _| register.fail(event)),
            Kind::Info | Kind::Invoke => self.change(place, event, |register, _| register.crash(event)),
        }
    }

    /// Records a failed read or compare-and-set.
    fn refused(&mut self, running: Running, reason: Option<Reason>) -> Option<Broken> {
        let Running { place, event, act } = running;
        let watched = &mut self.watched[place as usize];
        if let Some(found) = reason.and_then(|reason| reason.value(self.starts_as_null)).map(token) {
            watched.ops += 1;
            return self.change(place, event, |register, now| {
                if reason != Some(Reason::Missing) {
                    register.check_refusal(event, found);
                }
                register.fail_to_read(event);
                register.ok(event, now, found);
            });
        }
        if act == Act::Cas && self.failed_cas.is_mismatch(reason) {
            watched.ops += 1;
            watched.has_mismatch = true;
        }
        self.change(place, event, |register, _| register.fail(event))
    }

    fn place(&mut self, key: Option<&str>) -> u32 {
        let known = key.map_or(self.nameless, |key| self.places.get(key).copied());
        if let Some(place) = known {
            return place;
        }
        let place = self.watched.len() as u32;
        match key {
            Some(key) => drop(self.places.insert(key.into(), place)),
            None => self.nameless = Some(place),
        }
        let register = OnlineRegister::new(self.initial);
        self.watched.push(Watched { key: key.map(Into::into), ops: 0, register, has_mismatch: false });
        place
    }
}

const FINGERPRINT: Token = 1 << 127;

/// Returns the value itself for a small canonical integer, and a fingerprint for anything else.
fn token(text: &str) -> Token {
    small(text).map_or_else(|| fingerprint(text), Token::from)
}

/// Parses a canonical non-negative JSON integer of at most 18 digits.
fn small(text: &str) -> Option<u64> {
    let bytes = text.as_bytes();
    if bytes.is_empty() || bytes.len() > 18 || (bytes[0] == b'0' && bytes.len() > 1) {
        return None;
    }
    bytes.iter().try_fold(0u64, |number, byte| byte.is_ascii_digit().then(|| number * 10 + u64::from(byte - b'0')))
}

fn fingerprint(text: &str) -> Token {
    let half = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        hasher.write_u8(salt);
        hasher.write(text.as_bytes());
        Token::from(hasher.finish())
    };
    FINGERPRINT | half(1) << 64 | half(2)
}
