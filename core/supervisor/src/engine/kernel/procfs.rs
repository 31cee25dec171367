//! Queries of `/proc` for the threads, signals and open files of traced processes.
use std::fs;

/// A snapshot of `/proc/TID/status`.
pub struct Status(String);

impl Status {
    pub fn of(tid: i32) -> Self {
        Status(fs::read_to_string(format!("/proc/{tid}/status")).unwrap_or_default())
    }
    fn last_word(&self, name: &str) -> Option<&str> {
        self.0.lines().find(|line| line.starts_with(name))?.split_whitespace().last()
    }
    pub fn process(&self) -> i32 {
        self.last_word("Tgid:").and_then(|id| id.parse().ok()).unwrap_or(0)
    }
    /// Returns the thread's ID in the simulation's PID namespace.
    pub fn inner_id(&self) -> i32 {
        self.last_word("NSpid:").and_then(|id| id.parse().ok()).unwrap_or(0)
    }
    /// Returns whether the thread belongs to the first process of its PID namespace.
    pub fn is_pid_one(&self) -> bool {
        self.last_word("NStgid:") == Some("1")
    }
    pub fn umask(&self) -> u32 {
        self.last_word("Umask:").and_then(|mask| u32::from_str_radix(mask, 8).ok()).unwrap_or(0o022)
    }
    /// Returns a set of signals as a bit mask in which bit 0 is signal 1. `set` is the label of a line in the status
    /// file: `SigBlk:`, `SigIgn:`, `SigCgt:`, `SigPnd:` or `ShdPnd:`.
    pub fn signals(&self, set: &str) -> u64 {
        self.last_word(set).and_then(|mask| u64::from_str_radix(mask, 16).ok()).unwrap_or(0)
    }
}

/// Returns the file offset and the open flags of a descriptor.
pub fn descriptor(tid: i32, number: i32) -> (u64, i32) {
    let text = fs::read_to_string(format!("/proc/{tid}/fdinfo/{number}")).unwrap_or_default();
    let field = |name: &str, radix| {
        let word = text.lines().find(|line| line.starts_with(name))?.split_whitespace().last()?;
        u64::from_str_radix(word, radix).ok()
    };
    (field("pos:", 10).unwrap_or(0), field("flags:", 8).unwrap_or(0) as i32)
}

pub fn pid_of(pidfd: i32) -> std::io::Result<i32> {
    let status = Status(fs::read_to_string(format!("/proc/self/fdinfo/{pidfd}"))?);
    status.last_word("Pid:").and_then(|id| id.parse().ok()).ok_or_else(|| std::io::Error::other("not a pidfd"))
}

/// Returns the user and system CPU time of a process in seconds. `process` is a PID or `self`.
pub fn cpu_seconds(process: &str) -> f64 {
    let (mut clock, mut time) = (0, libc::timespec { tv_sec: 0, tv_nsec: 0 });
    // `/proc` counts in ticks, which would make a short process seem to use no time.
    // SAFETY: `clock` and `time` are valid for writes.
    unsafe {
        if libc::clock_getcpuclockid(process.parse().unwrap_or(0), &mut clock) == 0 {
            libc::clock_gettime(clock, &mut time);
        }
    }
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

/// Returns `true` if a thread is blocked in the kernel, as opposed to running or waiting for a CPU.
pub fn is_asleep(tid: i32) -> bool {
    let text = fs::read_to_string(format!("/proc/{tid}/stat")).unwrap_or_default();
    text.rsplit(") ").next().is_some_and(|rest| rest.starts_with(['S', 'D']))
}

pub fn thread_nanoseconds(tid: i32) -> u64 {
    let text = fs::read_to_string(format!("/proc/{tid}/schedstat")).unwrap_or_default();
    text.split(' ').next().and_then(|word| word.parse().ok()).unwrap_or(0)
}

/// Returns the inode and file offset that are mapped at `address`. Returns `None` if the address is not in a shared
/// mapping.
pub fn shared_place(tid: i32, address: u64) -> Option<(u64, u64)> {
    let maps = fs::read_to_string(format!("/proc/{tid}/maps")).unwrap_or_default();
    for line in maps.lines() {
        let mut words = line.split_whitespace();
        let (range, rights, offset) = (words.next()?, words.next()?, words.next()?);
        let (start, end) = range.split_once('-')?;
        let hex = |word| u64::from_str_radix(word, 16).unwrap_or(0);
        if (hex(start)..hex(end)).contains(&address) {
            let inode = words.nth(1)?.parse().ok()?;
            return rights.ends_with('s').then_some((inode, address - hex(start) + hex(offset)));
        }
    }
    None
}
