//! Tracking of the files that programs load, read or examine. A run records their paths, because its history depends on
//! these files.
use super::Engine;
use super::arch::abi::*;
use super::arch::cpu;
use super::kernel::memory;
use super::syscalls::Caller;
use super::tracer::mappings;
use super::tracer::sites::Sites;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::SeqCst;

/// The maximum number of paths to record for each node. Programs load their code long before this limit is reached.
pub(super) const PATHS_MAX: usize = 50_000;
/// Directories whose contents the simulator provides.
const SIMULATED: [&str; 3] = ["/proc/", "/sys/", "/dev/"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Use {
    Examined,
    Read,
    Executed,
}

impl Use {
    pub(super) fn name(self) -> &'static str {
        ["examined", "read", "executed"][self as usize]
    }
}

type PathsByNode = BTreeMap<usize, BTreeMap<String, Use>>;

#[derive(Default)]
pub struct Inputs {
    /// The absolute paths that each node has passed to system calls, including nonexistent paths. Each path maps to its
    /// most significant use: executed, read or examined.
    paths: PathsByNode,
    /// The threads that are loading a shared library. The dynamic loader maps the library's code, and closes the file
    /// before any of that code runs.
    loading: BTreeSet<i32>,
    sites: Sites,
}

impl Engine {
    /// Observes a system call before it is handled.
    pub(super) fn note_inputs(&mut self, c: Caller) {
        if c.number == SYS_close && self.inputs.loading.remove(&c.tid) {
            return self.patch_libraries(c.tid);
        }
        let Some((directory, address, usage)) = input_of(c) else { return };
        let Some(path) = absolute(c.tid, directory, memory::read_text(c.tid, address)) else { return };
        if usage == Use::Read && cpu::model().needs_patches() && is_library(&path) {
            self.inputs.loading.insert(c.tid);
        }
        if !self.is_simulated_path(c, &path) {
            add(&mut self.inputs.paths, c.node, path, usage);
        }
    }

    fn is_simulated_path(&mut self, c: Caller, path: &str) -> bool {
        SIMULATED.iter().any(|directory| path.starts_with(directory)) || self.is_configuration_file(c, path)
    }

    /// Returns whether `path` is one of the files in `/etc` that the simulator provides.
    pub(super) fn is_configuration_file(&mut self, c: Caller, path: &str) -> bool {
        path.strip_prefix("/etc/").is_some_and(|name| self.configuration_file(c, name).is_some())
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
        let of_node = |paths: &BTreeMap<String, Use>| {
            paths.iter().map(|(path, usage)| (path.clone(), usage.name())).collect::<Value>()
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

/// Returns the directory, the address of the path, and its use, if a call loads, reads or examines a file.
pub(super) fn input_of(c: Caller) -> Option<(i32, u64, Use)> {
    let [first, second, third, ..] = c.args;
    let reads = |flags: u64| flags as i32 & (O_ACCMODE | O_CREAT) == O_RDONLY;
    #[allow(non_upper_case_globals)]
    Some(match c.number {
        SYS_open if reads(second) => (AT_FDCWD, first, Use::Read),
        SYS_openat if reads(third) => (first as i32, second, Use::Read),
        SYS_stat | SYS_lstat | SYS_access => (AT_FDCWD, first, Use::Examined),
        SYS_newfstatat | SYS_statx | SYS_faccessat | SYS_faccessat2 => (first as i32, second, Use::Examined),
        SYS_execve => (AT_FDCWD, first, Use::Executed),
        SYS_execveat => (first as i32, second, Use::Executed),
        _ => return None,
    })
}

fn add(by_node: &mut PathsByNode, node: usize, path: String, usage: Use) {
    let paths = by_node.entry(node).or_default();
    if paths.len() < PATHS_MAX {
        paths.entry(path).and_modify(|known| *known = usage.max(*known)).or_insert(usage);
    }
}

pub(super) fn absolute(tid: i32, directory: i32, path: String) -> Option<String> {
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
