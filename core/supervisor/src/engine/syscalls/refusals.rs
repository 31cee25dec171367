//! Accounting of the calls and features that the supervisor does not emulate.
use super::table::{self, Treatment};
use super::{Answer, Caller};
use crate::engine::record::Record;
use crate::engine::Engine;

impl Engine {
    /// Fails a call that has no handler, as a kernel that lacks or forbids the call would.
    pub(super) fn refuse(&mut self, c: Caller) -> Answer {
        Record::count(&mut self.record.refused, table::name(c.number));
        Err(match table::treatment(c.number) {
            Treatment::Refused(error) => error,
            _ => libc::ENOSYS,
        })
    }

    /// Records that a program used a feature that is not emulated and therefore received a wrong result.
    pub(crate) fn unsupported(&mut self, what: impl Into<String>) {
        Record::count(&mut self.record.unsupported, what);
    }
}
