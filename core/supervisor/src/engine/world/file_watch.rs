//! Inotify instances. The kernel detects file changes, and the supervisor decides when a program is notified.
use super::World;
use super::object::Kind;
use crate::engine::kernel::sys;
use std::fs::File;
use std::io::Read;
use std::os::fd::AsRawFd;

/// The size of an inotify event without its file name. `COOKIE` is the offset of the event's `cookie` field.
const EVENT: usize = size_of::<libc::inotify_event>();
const COOKIE: usize = 8;

pub struct FileWatch {
    /// The kernel's inotify instance. The program shares this instance, and adds and removes watches without the
    /// supervisor.
    pub kernel: File,
    /// The number of unread bytes at the last check.
    waiting: i32,
    /// The latest inotify rename cookie: the kernel's value, and the deterministic value that replaces it.
    ///
    /// A cookie links the two events of a rename. The kernel's value depends on the number of renames on the whole
    /// host.
    last_cookie: (u32, u32),
}

impl FileWatch {
    pub fn new() -> Result<Self, i32> {
        Ok(FileWatch { kernel: sys::inotify().map_err(|_| libc::EMFILE)?, waiting: 0, last_cookie: (0, 0) })
    }
    pub fn unread_bytes(&self) -> i32 {
        let mut bytes = 0;
        // SAFETY: `FIONREAD` writes one `c_int`, which `bytes` is.
        unsafe { libc::ioctl(self.kernel.as_raw_fd(), libc::FIONREAD, &mut bytes) };
        bytes
    }
    pub fn is_ready(&self) -> bool {
        self.unread_bytes() > 0
    }
    /// Reads as many whole events as fit in `count_max` bytes.
    pub fn read(&mut self, count_max: usize) -> Result<Vec<u8>, i32> {
        let mut bytes = vec![0; count_max];
        let count = self.kernel.read(&mut bytes).map_err(sys::errno)?;
        bytes.truncate(count);
        self.waiting = self.unread_bytes();
        self.renumber_cookies(&mut bytes);
        Ok(bytes)
    }
    fn renumber_cookies(&mut self, events: &mut [u8]) {
        let number =
            |bytes: &[u8], at: usize| u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        let mut at = 0;
        while at + EVENT <= events.len() {
            let cookie = number(events, at + COOKIE);
            if cookie != 0 {
                if cookie != self.last_cookie.0 {
                    self.last_cookie = (cookie, self.last_cookie.1 + 1);
                }
                events[at + COOKIE..at + COOKIE + 4].copy_from_slice(&self.last_cookie.1.to_le_bytes());
            }
            at += EVENT + number(events, at + EVENT - 4) as usize;
        }
    }
}

impl World {
    /// Notifies the inotify instances that have received new events since the last check, and the terminals that
    /// have changed.
    pub fn poll_file_watches(&mut self) {
        if !self.terminals.is_empty() {
            self.poll_terminals();
        }
        for place in 0..self.file_watches.len() {
            let object = self.file_watches[place];
            let Some(Kind::Files(watch)) = self.find_mut(object).map(|object| &mut object.kind) else { continue };
            let waiting = watch.unread_bytes();
            let has_more = waiting > watch.waiting;
            watch.waiting = waiting;
            if has_more {
                self.notify(object);
            }
        }
    }
}
