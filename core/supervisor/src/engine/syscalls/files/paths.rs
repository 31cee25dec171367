//! Resolution of the paths that programs pass to system calls.
use crate::engine::kernel::memory;
use crate::engine::syscalls::Caller;
use crate::engine::Engine;
use libc::AT_FDCWD;
use std::fs;

impl Engine {
    /// Returns a path through which the supervisor can access the file that the caller calls `name`. A relative name is
    /// resolved against the caller's descriptor `directory`.
    pub(crate) fn reachable(&self, c: Caller, directory: i32, name: &str) -> String {
        match (name, directory) {
            ("", number) => format!("/proc/{}/fd/{number}", c.tid),
            (path, _) if path.starts_with('/') => format!("/proc/{}/root{path}", c.tid),
            (name, AT_FDCWD) => format!("/proc/{}/cwd/{name}", c.tid),
            (name, number) => format!("/proc/{}/fd/{number}/{name}", c.tid),
        }
    }

    /// Reads a path from the caller's memory at `address`, and returns it as an absolute path. A relative path is
    /// resolved against the caller's descriptor `directory`.
    pub(crate) fn absolute(&self, c: Caller, directory: u64, address: u64) -> String {
        let name = memory::read_text(c.tid, address);
        if name.starts_with('/') {
            return name;
        }
        let directory = match directory as i32 {
            AT_FDCWD => format!("/proc/{}/cwd", c.tid),
            number => format!("/proc/{}/fd/{number}", c.tid),
        };
        let base = fs::read_link(directory).map(|path| path.display().to_string()).unwrap_or_default();
        let name = name.strip_prefix("./").unwrap_or(&name);
        format!("{}/{name}", base.trim_end_matches('/'))
    }
}
