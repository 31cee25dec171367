//! The time and memory budget of a check, capped by the available memory.
//!
//! A 4 GB budget on a machine with 1 GB available would cause swapping or trigger the kernel's OOM killer. The budget
//! is therefore reduced to fit the available memory. Both the machine and the cgroups of this process limit that
//! memory.
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use pyo3::prelude::*;
use splitbrain_checkers::limits::Limits;
use splitbrain_checkers::txn::Bounds;

pub fn register(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(free_memory, module)?)
}

/// A time and memory budget. The time is measured from the budget's creation.
#[derive(Clone, Copy)]
pub struct Budget {
    deadline: Instant,
    asked_bytes: usize,
    memory_bytes: usize,
}

impl Budget {
    pub fn new(seconds: f64, memory_bytes: usize) -> Self {
        let free = cached_free_memory();
        let deadline = Instant::now() + Duration::from_secs_f64(seconds.clamp(0.0, 1e9));
        // Reserve a tenth for other processes and for estimation errors.
        Self { deadline, asked_bytes: memory_bytes, memory_bytes: memory_bytes.min(free - free / 10) }
    }

    pub fn limits(&self) -> Limits {
        Limits::until(self.deadline, self.memory_bytes)
    }

    pub fn bounds(&self) -> Bounds {
        Bounds { deadline: self.deadline, memory_bytes: self.memory_bytes }
    }

    /// Returns a note to append to an out-of-memory message. The note says how much of the requested budget was
    /// available. It is empty if the whole budget was available.
    pub fn cap_text(&self) -> String {
        if self.memory_bytes == self.asked_bytes {
            return String::new();
        }
        let (given, asked) = (self.memory_bytes >> 20, self.asked_bytes >> 20);
        format!(" (only {given} MB of the {asked} MB budget was available)")
    }
}

/// The time for which a measurement of the available memory is cached. Measuring takes longer than checking a short
/// history.
const CACHE_TTL: Duration = Duration::from_millis(100);

fn cached_free_memory() -> usize {
    static KNOWN: Mutex<Option<(Instant, usize)>> = Mutex::new(None);
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    match *known {
        Some((at, free)) if at.elapsed() < CACHE_TTL => free,
        _ => {
            let free = free_memory(PathBuf::from("/")).unwrap_or(usize::MAX);
            *known = Some((Instant::now(), free));
            free
        }
    }
}

/// Returns the number of bytes available to this process, or `None` if the number is unknown. The result is the
/// smallest amount available on the machine or in any of the process's cgroups. The system files are read from the
/// directory `root`.
#[pyfunction]
pub fn free_memory(root: PathBuf) -> Option<usize> {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let of_groups = groups.lines().flat_map(|line| free_in_groups(&root, line));
    free_in_machine(&root).into_iter().chain(of_groups).min()
}

fn free_in_machine(root: &Path) -> Option<usize> {
    field(&root.join("proc/meminfo"), "MemAvailable:").map(|kilobytes| kilobytes.saturating_mul(1024))
}

/// The names under which cgroup v1 and v2 report the memory limit, the memory usage and the reclaimable cache.
const V1: (&str, &str, &str) = ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file");
const V2: (&str, &str, &str) = ("memory.max", "memory.current", "inactive_file");

/// Returns the available memory of a cgroup and of each of its ancestors. `line` is the cgroup's entry in
/// `/proc/self/cgroup`, such as `0::/a/b` (v2) or `4:memory:/a/b` (v1).
fn free_in_groups(root: &Path, line: &str) -> Vec<usize> {
    let mut parts = line.splitn(3, ':').skip(1);
    let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { return Vec::new() };
    let mounts: &[&str] = match controllers {
        "" => &["sys/fs/cgroup", "sys/fs/cgroup/unified"],
        _ if controllers.split(',').any(|name| name == "memory") => &["sys/fs/cgroup/memory"],
        _ => return Vec::new(),
    };
    let names = if controllers.is_empty() { V2 } else { V1 };
    // A cgroup is also limited by its ancestors. In a container, the path may be the host's, so that only the last
    // ancestor exists.
    let parents = || Path::new(path.trim_start_matches('/')).ancestors();
    mounts
        .iter()
        .flat_map(|mount| parents().filter_map(move |group| free_in_group(&root.join(mount).join(group), names)))
        .collect()
}

/// Returns a cgroup's available memory, or `None` if the cgroup has no limit. Inactive file cache counts as available.
fn free_in_group(folder: &Path, (limit, usage, cache): (&str, &str, &str)) -> Option<usize> {
    let number = |name: &str| fs::read_to_string(folder.join(name)).ok()?.trim().parse::<usize>().ok();
    let used = number(usage)?.saturating_sub(field(&folder.join("memory.stat"), cache).unwrap_or(0));
    Some(number(limit)?.saturating_sub(used))
}

/// Returns the number that follows `name` at the beginning of a line in `file`.
fn field(file: &Path, name: &str) -> Option<usize> {
    let text = fs::read_to_string(file).ok()?;
    let line = text.lines().find(|line| line.split_whitespace().next() == Some(name))?;
    line.split_whitespace().nth(1)?.parse().ok()
}
