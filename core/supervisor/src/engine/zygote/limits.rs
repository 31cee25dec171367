//! The resource limits of programs. Runtimes size tables and stacks by these limits, so they must not vary with the
//! host.
use libc::*;

/// The name, resource, soft value and hard value of each limit. Only root can raise a hard limit, so the values are
/// chosen to be lower than the common defaults.
const LIMITS: [(&str, c_int, u64, u64); 6] = [
    ("open files", RLIMIT_NOFILE as c_int, 16_384, 16_384),
    ("processes", RLIMIT_NPROC as c_int, 7000, 7000),
    ("pending signals", RLIMIT_SIGPENDING as c_int, 4096, 4096),
    ("locked memory", RLIMIT_MEMLOCK as c_int, 1 << 16, 1 << 16),
    ("stack size", RLIMIT_STACK as c_int, 8 << 20, RLIM_INFINITY),
    ("core file size", RLIMIT_CORE as c_int, 0, 0),
];

fn hard_limit(resource: c_int) -> u64 {
    let mut limit = rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` is valid for writes.
    unsafe { getrlimit(resource as _, &mut limit) };
    limit.rlim_max
}

/// Sets a resource limit of the calling process, without exceeding its current hard limit.
fn set((_, resource, soft, hard): (&str, c_int, u64, u64)) {
    let most = hard_limit(resource);
    // SAFETY: the call only reads the `rlimit`.
    unsafe { setrlimit(resource as _, &rlimit { rlim_cur: soft.min(most), rlim_max: hard.min(most) }) };
}

/// Sets all limits except the one on open files. A container may open as many files as the host allows.
pub(super) fn apply() {
    LIMITS.into_iter().skip(1).for_each(set);
}

pub(super) fn limit_files() {
    set(LIMITS[0]);
}

pub fn unmet_limits() -> impl Iterator<Item = &'static str> {
    LIMITS.into_iter().filter(|(_, resource, soft, _)| hard_limit(*resource) < *soft).map(|limit| limit.0)
}
