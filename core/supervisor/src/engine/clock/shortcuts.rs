//! Shared memory that lets a program complete some system calls without the supervisor.
//!
//! Each process has a hint page with one byte per descriptor. A hint tells the program that the next call on a
//! descriptor would find no data or events, so the program can skip the call. The supervisor sets a hint when a call
//! shows that the descriptor's object is empty. The supervisor clears the hint when the object changes. A hint is never
//! stale: while a thread runs, an object can change only through that thread's own system calls.
use super::{CALL_COST, Clock, NOW, OUTPUT, OUTPUT_LENGTH, PAGE, SHORTCUTS, SHORTCUTS_END};

/// The hint that `read` would fail with `EAGAIN`.
pub const NO_DATA: u8 = 1;
/// The hint that a non-blocking `epoll_pwait` would return 0.
pub const NO_EVENTS: u8 = 2;
/// The hint that `write` may put its data in a buffer in shared memory. The data stays there until the thread's next
/// system call.
///
/// Only the standard output of a Maelstrom program gets this hint, because writes to that stream never block or fail.
pub const BUFFERED: u8 = 4;
pub const OUTPUT_MAX: usize = PAGE - 8 * (OUTPUT - NOW);

/// The number of hint pages. A page is allocated on its first write. Page 0 stays empty, and is shared by the processes
/// that have no hints.
pub const PROCESSES_MAX: usize = 1024;

/// The location of a hint: the index of a hint page, and a descriptor number.
pub type Hint = (usize, i32);

impl Clock {
    pub fn shortcut_page(&self, page: usize) -> u64 {
        (PAGE * (2 + self.nodes + page)) as u64
    }
    fn byte(&self, (page, descriptor): Hint) -> Option<*mut u8> {
        let is_there = (1..PROCESSES_MAX).contains(&page) && (0..PAGE as i32).contains(&descriptor);
        is_there.then(|| self.words.cast::<u8>().wrapping_add(self.shortcut_page(page) as usize + descriptor as usize))
    }
    /// Stores a hint. Returns `false` if the location is out of range.
    pub fn hint(&self, hint: Hint, what: u8) -> bool {
        let byte = self.byte(hint);
        if let Some(byte) = byte {
            // SAFETY: `byte` points into the writable mapping, which is never unmapped.
            unsafe { byte.write_volatile(what) };
        }
        byte.is_some()
    }
    pub fn forget(&self, hint: Hint) {
        self.hint(hint, 0);
    }
    pub fn forget_all(&self, page: usize) {
        for descriptor in 0..PAGE as i32 {
            self.forget((page, descriptor));
        }
    }
    /// Lets programs skip system calls until the monotonic time `time`. Each skipped call costs `call_cost`
    /// nanoseconds.
    pub fn allow_shortcuts_until(&self, time: u64, call_cost: u64) {
        self.set(SHORTCUTS_END, time);
        self.set(CALL_COST, call_cost);
    }
    /// Removes and returns the standard output that the program buffered in shared memory. See `BUFFERED`.
    pub fn take_output(&self) -> Vec<u8> {
        let length = (self.word(OUTPUT_LENGTH) as usize).min(OUTPUT_MAX);
        self.set(OUTPUT_LENGTH, 0);
        // SAFETY: `length` is clamped to the time page, and no program is running that could modify it.
        unsafe { std::slice::from_raw_parts(self.words.add(OUTPUT).cast::<u8>(), length) }.to_vec()
    }
    pub fn shortcuts(&self) -> u64 {
        self.word(SHORTCUTS)
    }
}
