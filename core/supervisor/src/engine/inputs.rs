//! Tracking of the files that programs load, read or examine. A run records their paths, because its history depends on
//! these files.
use super::arch::abi::*;
use super::arch::cpu;
use super::kernel::memory;
use super::syscalls::Caller;
use super::tracer::mappings;
use super::tracer::sites::Sites;
use super::Engine;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::SeqCst;

/// The maximum number of paths to record for each node. Programs load their code long before this limit is reached.
const PATHS_MAX: usize = 50_000;
/// Directories whose contents the simulator provides.
const SIMULATED: [&str; 3] = ["/proc/", "/sys/", "/dev/"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    Examined,
    Read,
    Executed,
}

#[derive(Default)]
pub struct Inputs {
    /// The absolute paths that each node has passed to system calls, including nonexistent paths. Each path maps to its
    /// most significant use: executed, read or examined.
    paths: BTreeMap<usize, BTreeMap<String, Use>>,
    /// The threads that are loading a shared library. The dynamic loader maps the library's code, and closes the file
    /// before any of that code runs.
    loading: BTreeSet<i32>,
    sites: Sites,
}

impl Engine {
    /// Observes a system call before it is handled.
    pub(super) fn note_inputs(&mut self, c: Caller) {
        let [first, second, third, ..] = c.args;
        let reads = |flags: u64| flags as i32 & (O_ACCMODE | O_CREAT) == O_RDONLY;
        #[allow(non_upper_case_globals)]
        let (directory, address, usage) = match c.number {
            SYS_open if reads(second) => (AT_FDCWD, first, Use::Read),
            SYS_openat if reads(third) => (first as i32, second, Use::Read),
            SYS_stat | SYS_lstat | SYS_access => (AT_FDCWD, first, Use::Examined),
            SYS_newfstatat | SYS_statx | SYS_faccessat | SYS_faccessat2 => (first as i32, second, Use::Examined),
            SYS_execve => (AT_FDCWD, first, Use::Executed),
            SYS_execveat => (first as i32, second, Use::Executed),
            SYS_close if self.inputs.loading.remove(&c.tid) => return self.patch_libraries(c.tid),
            _ => return,
        };
        let Some(path) = absolute(c.tid, directory, memory::read_text(c.tid, address)) else { return };
        if usage == Use::Read && cpu::model().needs_patches() && is_library(&path) {
            self.inputs.loading.insert(c.tid);
        }
        let is_simulated = SIMULATED.iter().any(|directory| path.starts_with(directory))
            || path.strip_prefix("/etc/").is_some_and(|name| self.configuration_file(c, name).is_some());
        let paths = self.inputs.paths.entry(c.node).or_default();
        if paths.len() < PATHS_MAX && !is_simulated {
            paths.entry(path).and_modify(|known| *known = usage.max(*known)).or_insert(usage);
        }
    }

    /// Returns the paths at which a node has looked for shared libraries.
    pub(super) fn library_paths(&self, node: usize) -> impl Iterator<Item = String> + '_ {
        self.inputs.paths.get(&node).into_iter().flat_map(BTreeMap::keys).filter(|path| is_library(path)).cloned()
    }

    fn patch_libraries(&mut self, tid: i32) {
        // This fails only if the process has just been killed.
        let _ = mappings::of(tid).and_then(|mappings| self.inputs.sites.patch(tid, &mappings));
    }

    pub(super) fn report_paths(&self) -> Value {
        let name = |usage: &Use| ["examined", "read", "executed"][*usage as usize];
        let of_node = |paths: &BTreeMap<String, Use>| {
            paths.iter().map(|(path, usage)| (path.clone(), name(usage))).collect::<Value>()
        };
        self.inputs.paths.iter().map(|(node, paths)| (self.world.nodes[*node].name.clone(), of_node(paths))).collect()
    }

    /// Returns the report's `machine` field: the reasons why the history on this host may differ from the history on
    /// other hosts.
    pub(super) fn report_machine(&self) -> Vec<String> {
        let mut paths = self.inputs.paths.values().flatten();
        let has_jvm = paths.any(|(path, usage)| *usage == Use::Read && path.ends_with("/libjvm.so"));
        let mut limitations = cpu::model().limitations(has_jvm);
        if self.channel.vdso_remained.load(SeqCst) {
            limitations.push("the kernel's vDSO cannot be unmapped, so addresses depend on the kernel".into());
        }
        limitations
    }
}

fn absolute(tid: i32, directory: i32, path: String) -> Option<String> {
    if path.is_empty() || path.starts_with('/') {
        return Some(path).filter(|path| !path.is_empty());
    }
    let link = if directory == AT_FDCWD { format!("/proc/{tid}/cwd") } else { format!("/proc/{tid}/fd/{directory}") };
    let base = std::fs::read_link(link).ok().filter(|base| base.is_absolute())?;
    base.join(path).to_str().map(String::from)
}

fn is_library(path: &str) -> bool {
    let name = path.trim_end_matches(|letter: char| letter == '.' || letter.is_ascii_digit());
    name.ends_with(".so") || name.ends_with(".node")
}
