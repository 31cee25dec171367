//! File bookkeeping that the main loop performs between system calls.
use crate::engine::Engine;
use crate::engine::clock::{MILLISECOND, SECOND};
use crate::engine::syscalls::{Answer, Caller, Outcome::Kernel};

/// The interval between scans of mapped files for new stores. The scans let stores be written back like other writes.
const MAPPING_INTERVAL: u64 = 5 * SECOND;
/// The interval between checks for write-backs that have ended. A check after every system call would cost too much.
const WRITE_BACK_INTERVAL: u64 = 10 * MILLISECOND;

pub(super) type FollowUp = Box<dyn FnOnce(&mut Engine)>;

#[derive(Default)]
pub(super) struct Timetable {
    /// The virtual time of the previous `run_disks` call. No program has run since the clock passed this time.
    previous: u64,
    next_write_back_check: u64,
    next_aging: u64,
    next_mapping_check: u64,
}

impl Engine {
    /// Passes the caller's system call to the kernel. Afterwards, `follow_up` runs before any other call or command.
    pub(super) fn execute_then(&mut self, follow_up: impl FnOnce(&mut Engine) + 'static) -> Answer {
        self.files.follow_up = Some(Box::new(follow_up));
        Ok(Kernel)
    }

    /// Records the result of the latest system call on a file.
    pub(crate) fn finish_file_call(&mut self) {
        self.log_finished_write();
        if let Some(follow_up) = self.files.follow_up.take() {
            follow_up(self);
        }
    }

    /// Finishes the latest system call on a file. Then performs any disk work that is due.
    pub(crate) fn run_disks(&mut self) {
        self.finish_file_call();
        let now = self.clock.now();
        self.complete_aio(now);
        let previous = std::mem::replace(&mut self.files.timetable.previous, now);
        if now < self.files.timetable.next_write_back_check {
            return;
        }
        self.files.timetable.next_write_back_check = now + WRITE_BACK_INTERVAL;
        for disk in self.disks.values_mut() {
            disk.advance_write_backs(previous, now);
        }
        if now < self.files.timetable.next_aging {
            return;
        }
        self.files.timetable.next_aging = now + SECOND;
        if self.files.timetable.next_mapping_check <= now {
            self.files.timetable.next_mapping_check = now + MAPPING_INTERVAL;
            self.check_mappings();
        }
        for disk in self.disks.values_mut() {
            disk.note_time(previous);
            disk.age(now);
        }
    }

    /// Reports that the caller has sent data over the network to node `to`.
    pub(crate) fn has_sent(&mut self, c: Caller, to: usize) {
        self.sent_between(c.node, to);
    }
}
