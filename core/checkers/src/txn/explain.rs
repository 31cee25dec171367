//! Builds the explanations of anomalies. Each edge of a cycle is justified from the history's events alone.
//!
//! Every statement is verified against the raw event text, with a separate parser and no tables. If the analysis
//! produced a wrong edge, no justification is found and the cycle is not reported.
use std::cell::OnceCell;

use super::cycles::Cycle;
use super::finding::Finding;
use super::graph::{PROCESS, RW, WR, WW};
use super::history::{NONE, Status, Txns};
use super::register::Registers;
use super::versions::{Assumptions, Precedes};
use super::weak_levels::{Link, WeakCycle};
use crate::events::{Events, Kind};
use crate::intern::FastMap;
use crate::json::elements;

/// An anomaly, ready to be shown.
pub struct Anomaly {
    pub name: &'static str,
    pub key: Option<String>,
    pub message: String,
    /// The invocation rows of the transactions that prove the anomaly.
    pub rows: Vec<u32>,
    /// The edges of the cycle, or empty if the anomaly is not a cycle.
    pub steps: Vec<Step>,
}

/// One edge of a cycle. `from` and `to` are the invocation rows of its two transactions.
pub struct Step {
    pub from: u32,
    pub to: u32,
    pub kind: &'static str,
    pub key: Option<String>,
    pub why: String,
}

/// The source of evidence for the order of versions.
pub enum Evidence<'a> {
    Lists {
        longest: &'a [u32],
    },
    Registers {
        registers: &'a Registers,
        order: Vec<Precedes>,
        assume: Assumptions,
    },
    /// The explanations need no evidence other than the text of the events.
    Events,
}

pub struct Explainer<'a, E> {
    pub events: &'a E,
    pub txns: &'a Txns<'a>,
    pub texts: &'a [&'a str],
    pub evidence: Evidence<'a>,
    /// A map from a pair of register versions to the evidence that the first precedes the second. It is built when the
    /// first cycle is explained.
    pub order: OnceCell<FastMap<(u32, u32), Precedes>>,
}

/// A micro-operation as parsed from the event text.
pub struct Raw<'a> {
    pub is_write: bool,
    pub key: &'a str,
    pub value: &'a str,
}

/// The reason why one transaction precedes another.
pub struct Reason {
    pub key: Option<String>,
    pub why: String,
    /// The other transactions that are needed to prove this dependency.
    pub witnesses: Vec<u32>,
}

impl<'a, E: Events> Explainer<'a, E> {
    pub fn new(events: &'a E, txns: &'a Txns<'a>, texts: &'a [&'a str], evidence: Evidence<'a>) -> Self {
        Self { events, txns, texts, evidence, order: OnceCell::new() }
    }

    pub fn is_lists(&self) -> bool {
        matches!(self.evidence, Evidence::Lists { .. })
    }

    pub fn row(&self, txn: u32) -> usize {
        self.txns.invoke[txn as usize] as usize
    }

    pub fn completion(&self, txn: u32) -> Option<usize> {
        self.events.partner(self.row(txn))
    }

    /// Returns the row that describes a transaction: its completion if it succeeded, otherwise its invocation.
    pub fn describing_row(&self, txn: u32) -> usize {
        let ok = self.completion(txn).filter(|&row| self.events.kind(row) == Kind::Ok);
        ok.unwrap_or_else(|| self.row(txn))
    }

    fn text(&self, txn: u32) -> &'a str {
        self.events.value(self.describing_row(txn)).unwrap_or("null")
    }

    /// Parses a transaction's micro-operations from the event text, independently of the main parser. Reads are
    /// included only if the transaction succeeded.
    pub fn raw(&self, txn: u32) -> Vec<Raw<'a>> {
        let is_ok = self.describing_row(txn) != self.row(txn);
        let raw = |text: &'a str| match elements(text)?.as_slice() {
            &[f, key, value] => Some(Raw { is_write: f != "\"r\"", key, value }),
            _ => None,
        };
        let all = elements(self.text(txn)).unwrap_or_default().into_iter().filter_map(raw);
        all.filter(|raw| raw.is_write || is_ok).collect()
    }

    pub fn name(&self, txn: u32) -> String {
        let row = self.row(txn);
        format!("{} (process {})", short(self.text(txn), 120), self.events.process(row))
    }

    /// Explains a cycle edge by edge. Returns `None` if an edge cannot be justified.
    pub fn cycle(&self, cycle: &Cycle) -> Option<Anomaly> {
        let length = cycle.steps.len();
        let mut rows: Vec<u32> = cycle.steps.iter().map(|step| self.row(step.0) as u32).collect();
        let mut steps = Vec::with_capacity(length);
        let names: Vec<String> = (1..=length).map(|number| format!("T{number}")).collect();
        let mut keys = Vec::new();
        for (at, &(from, kind)) in cycle.steps.iter().enumerate() {
            let to = cycle.steps[(at + 1) % length].0;
            let reason = self.reason(from, to, kind, (&names[at], &names[(at + 1) % length]))?;
            rows.extend(reason.witnesses.iter().map(|&txn| self.row(txn) as u32));
            keys.extend(reason.key.clone());
            let kind = kind_name(kind);
            let (from, to) = (self.row(from) as u32, self.row(to) as u32);
            steps.push(Step { from, to, kind, key: reason.key, why: reason.why });
        }
        rows.sort_unstable();
        rows.dedup();
        keys.sort_unstable();
        keys.dedup();
        let who: Vec<String> =
            cycle.steps.iter().zip(&names).map(|(step, name)| format!("{name} = {}", self.name(step.0))).collect();
        let why: Vec<String> = steps.iter().map(|step| step.why.clone()).collect();
        let message =
            format!("{}. {}. So each of them would have to come before itself.", who.join("; "), why.join("; "),);
        let key = if keys.len() == 1 { keys.pop() } else { None };
        Some(Anomaly { name: cycle.name(), key, message, rows, steps })
    }

    /// Explains a cycle among the orderings that a weak isolation level requires. Returns `None` if a step cannot be
    /// justified.
    pub fn weak_cycle(&self, cycle: &WeakCycle) -> Option<Anomaly> {
        let initial = self.txns.len() as u32;
        let length = cycle.steps.len();
        let mut involved: Vec<u32> = Vec::new();
        let mut steps = Vec::with_capacity(length);
        let name = |at: usize| match cycle.steps[at % length].0 {
            txn if txn == initial => "the initial state".to_owned(),
            _ => format!("T{}", at % length + 1),
        };
        for (at, (from, link)) in cycle.steps.iter().enumerate() {
            let (from, to) = (*from, cycle.steps[(at + 1) % length].0);
            let names = (name(at), name(at + 1));
            let names = (names.0.as_str(), names.1.as_str());
            involved.extend([from, to]);
            let (kind, reason) = match link {
                _ if from == initial => {
                    let why = format!("the initial state comes before {}", names.1);
                    ("process", Reason { key: None, why, witnesses: Vec::new() })
                }
                Link::Session => ("process", self.process_reason(from, to, names)?),
                Link::Read => ("wr", self.wr_reason(from, to, names)?),
                Link::Write => ("ww", self.reason(from, to, WW, names)?),
                Link::Aware { path, key } => ("ww", self.aware_reason(path, *key, to, names)?),
            };
            involved.extend(&reason.witnesses);
            // The initial state has no event, so its edges are attached to the row of their other end.
            let row = |txn: u32, other: u32| self.row(if txn == initial { other } else { txn }) as u32;
            let (from, to) = (row(from, to), row(to, from));
            steps.push(Step { from, to, kind, key: reason.key, why: reason.why });
        }
        involved.retain(|&txn| txn != initial);
        let mut rows: Vec<u32> = involved.iter().map(|&txn| self.row(txn) as u32).collect();
        rows.sort_unstable();
        rows.dedup();
        let who = (0..length).filter(|&at| cycle.steps[at].0 != initial);
        let who: Vec<String> = who.map(|at| format!("{} = {}", name(at), self.name(cycle.steps[at].0))).collect();
        let why: Vec<&str> = steps.iter().map(|step| step.why.as_str()).collect();
        let message = format!("{}. {}. No order satisfies all of these constraints.", who.join("; "), why.join("; "));
        Some(Anomaly { name: cycle.name, key: None, message, rows, steps })
    }

    pub fn finding(&self, finding: &Finding) -> Anomaly {
        let key = plain(self.txns.keys[finding.key as usize]);
        let value = if finding.value == NONE { "null" } else { self.texts[finding.value as usize] };
        let txns = &finding.txns;
        let name_at = |at: usize| txns.get(at).map_or_else(|| "no transaction".to_owned(), |&txn| self.name(txn));
        let (read, written) = if self.is_lists() { ("element", "appended") } else { ("value", "written") };
        let message = match finding.name {
            "thin-air" => {
                format!("{} read the {read} {value} of key {key}, which no transaction had {written}.", name_at(0))
            }
            "G1a" => {
                format!(
                    "{} read the {read} {value} of key {key}, {written} by {}, which failed.",
                    name_at(0),
                    name_at(1)
                )
            }
            "G1b" => format!(
                "{} read key {key} in the intermediate state {value}, which {} wrote and later changed.",
                name_at(0),
                name_at(1)
            ),
            "internal" => format!("{} read key {key} inconsistently with its own earlier operations.", name_at(0)),
            "missed-own-write" => format!("{} did not read what it had itself {written} to key {key}.", name_at(0)),
            "future-read" => format!("{} read the {read} {value} of key {key} before it had {written} it.", name_at(0)),
            "dirty-update" => {
                let is_failed = |&txn: &u32| self.txns.status[txn as usize] == Status::Fail;
                let failed = txns.iter().position(is_failed).unwrap_or(txns.len());
                let other = name_at(usize::from(failed == 0));
                format!("{other} appended to key {key} after an append by {}, which had failed.", name_at(failed))
            }
            "duplicate-elements" => format!("{} read some element of key {key} more than once.", name_at(0)),
            "incompatible-order" if txns.len() == 1 => {
                format!("{} shows two incompatible orders of key {key}.", name_at(0))
            }
            "incompatible-order" => {
                format!("{} and {} show two incompatible orders of key {key}.", name_at(0), name_at(1))
            }
            "lost-update" => {
                format!("{} and {} both read key {key} as of {value} and wrote to it.", name_at(0), name_at(1))
            }
            "cyclic-versions" => {
                let all: Vec<String> = (0..txns.len()).map(name_at).collect();
                format!("The assumptions about version order contradict each other on key {key}: {}.", all.join("; "))
            }
            other => format!("{other} on key {key}: {}.", name_at(0)),
        };
        let mut rows: Vec<u32> = txns.iter().map(|&txn| self.row(txn) as u32).collect();
        rows.sort_unstable();
        rows.dedup();
        Anomaly { name: finding.name, key: Some(key), message, rows, steps: Vec::new() }
    }
}

pub fn kind_name(kind: u8) -> &'static str {
    match kind {
        WW => "ww",
        WR => "wr",
        RW => "rw",
        PROCESS => "process",
        _ => "realtime",
    }
}

pub fn list(text: &str) -> Vec<&str> {
    elements(text).unwrap_or_default()
}

pub fn plain(text: &str) -> String {
    text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(text).to_owned()
}

pub fn short(text: &str, chars_max: usize) -> String {
    if text.chars().count() <= chars_max {
        return text.to_owned();
    }
    // Keep the tail too, since the end of a list is more informative than its start.
    let half = chars_max / 2;
    let head: String = text.chars().take(half).collect();
    let tail: Vec<char> = text.chars().rev().take(half).collect();
    format!("{head}…{}", tail.into_iter().rev().collect::<String>())
}
