//! Accounting of the calls and features that the supervisor does not emulate.
use super::table::{self, Treatment};
use super::{Answer, Caller};
use crate::engine::record::Record;
use crate::engine::Engine;
use std::collections::BTreeSet;

const FCHMODAT2: &str = "call 452";
/// Optional system calls. C libraries and language runtimes try these calls, and continue to work if the calls are
/// refused.
const PROBES: [&str; 5] = ["rseq", "get_mempolicy", "pkey_alloc", "openat2", FCHMODAT2];

impl Engine {
    /// Makes a call fail because it has no handler. The error is the one that Linux returns for a missing or forbidden
    /// call.
    pub(super) fn refuse(&mut self, c: Caller) -> Answer {
        self.refused(c, table::name(c.number));
        Err(match table::treatment(c.number) {
            Treatment::Refused(error) => error,
            _ => libc::ENOSYS,
        })
    }

    /// Records that a system call failed because it needs a Linux feature that is not emulated.
    pub(crate) fn refused(&mut self, c: Caller, what: impl Into<String>) {
        let what = what.into();
        if !PROBES.contains(&what.as_str()) {
            self.processes[c.process].refused.insert(what.clone());
        }
        Record::count(&mut self.record.refused, what);
    }

    /// Returns the features that the processes of `program` requested and were refused. Calls in `PROBES` are omitted.
    pub(crate) fn refused_to(&self, program: &str) -> BTreeSet<&String> {
        self.processes.iter().filter(|process| process.program == program).flat_map(|one| &one.refused).collect()
    }

    /// Records that a program used a feature that is not emulated and therefore received a wrong result.
    pub(crate) fn unsupported(&mut self, what: impl Into<String>) {
        Record::count(&mut self.record.unsupported, what);
    }
}
