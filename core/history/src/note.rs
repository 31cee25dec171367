//! Notes that tell the user which input a reader corrected or omitted.

use std::fmt;

/// A message that describes how a reader corrected its input. Each message covers one kind of correction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The 1-based number of the first corrected line, for text files.
    pub line: Option<u64>,
    pub message: String,
}

impl fmt::Display for Note {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(out, "line {line}: {}", self.message),
            None => out.write_str(&self.message),
        }
    }
}

/// A kind of correction that readers make. Each kind is reported once, with the number of affected events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Correction {
    NumberAsText,
    Spelling,
    NotANumber,
    NoFunction,
    NoTime,
    Process,
    NoProcess,
    NoInvocation,
    Initial,
    Aborted,
    PassedOver,
    CutLine,
    NotFinal,
    EtcdKeys,
    EtcdCondition,
    EtcdHistorical,
    EtcdRange,
    EtcdLease,
}

/// The corrections that can apply to a single event.
const ALL: [Correction; 12] = [
    Correction::NumberAsText,
    Correction::Spelling,
    Correction::NotANumber,
    Correction::NoFunction,
    Correction::NoTime,
    Correction::Process,
    Correction::NoProcess,
    Correction::NoInvocation,
    Correction::Initial,
    Correction::Aborted,
    Correction::PassedOver,
    Correction::CutLine,
];

impl Correction {
    fn message(self) -> &'static str {
        match self {
            Correction::NumberAsText => "a number in quotes is read as a number",
            Correction::Spelling => "a type or function is read ignoring case, spaces, colons and periods",
            Correction::NotANumber => "NaN and infinities, which JSON cannot represent, are read as strings",
            Correction::NoFunction => "an event without a function (f) is treated as a transaction",
            Correction::NoTime => "an event without a time is given the time of the previous event",
            Correction::Process => "processes with names are numbered",
            Correction::NoProcess => "events without a process are assigned to one client",
            Correction::NoInvocation => {
                "the history has no client invocations, so the order between processes is unknown"
            }
            Correction::Initial => "a value that is read but never written is treated as the initial value, null",
            Correction::Aborted => "a transaction that was aborted is treated as failed",
            Correction::PassedOver => "a comment or Markdown code fence is skipped",
            Correction::CutLine => {
                "the last line is ignored because it has no newline and may be truncated; add one if it is complete"
            }
            Correction::NotFinal => "an operation's final flag is ignored because unflagged operations follow it",
            Correction::EtcdKeys => {
                "each key and the revision are separate registers: the atomicity of transactions and ranges over \
                 several keys is not checked, nor are watches"
            }
            Correction::EtcdCondition => {
                "a transaction's condition or a deletion is not checked, because the responses do not show the key's value"
            }
            Correction::EtcdHistorical => "a read of an earlier revision is not checked",
            Correction::EtcdRange => "keys absent from a range are not checked: the report is too large",
            Correction::EtcdLease => "the revocation of a lease is treated as indeterminate",
        }
    }
}

/// The set of corrections applied to one event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Corrections(u16);

impl Corrections {
    pub fn add(&mut self, correction: Correction) {
        self.0 |= 1 << correction as u16;
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }
}

#[derive(Default)]
pub struct Notes {
    found: Vec<(Correction, Option<u64>, usize)>,
}

impl Notes {
    pub fn add(&mut self, corrections: Corrections, line: Option<u64>) {
        for correction in ALL.into_iter().filter(|&correction| corrections.0 >> correction as u16 & 1 == 1) {
            self.add_some(correction, line, 1);
        }
    }

    pub fn add_some(&mut self, correction: Correction, line: Option<u64>, events: usize) {
        match self.found.iter_mut().find(|(other, ..)| *other == correction) {
            Some((.., count)) => *count += events,
            None => self.found.push((correction, line, events)),
        }
    }

    pub fn forget_lines(&mut self) {
        self.found.iter_mut().for_each(|(_, line, _)| *line = None);
    }

    pub fn into_list(self) -> Vec<Note> {
        let note = |(correction, line, events): (Correction, Option<u64>, usize)| {
            let times = if events > 1 { format!(" ({events} times)") } else { String::new() };
            Note { line, message: format!("{}{times}", correction.message()) }
        };
        self.found.into_iter().map(note).collect()
    }
}
