//! The arguments of forwarded system calls to which hosts give different answers, and the one answer that programs get.
//!
//! A program that finds a feature takes another path than one that does not, so its run would not replay on another
//! kernel. Programs therefore get only what Linux 5.19, the oldest supported host, offers in any configuration. Where
//! possible, a rule lists the known values, so that it also covers future kernels.
#![allow(clippy::single_range_in_vec_init, reason = "a condition has a list of ranges, often of only one")]
use crate::engine::arch::abi::*;
use std::ops::RangeInclusive;

/// A condition on the low 32 bits of an argument.
pub struct Condition {
    pub argument: usize,
    pub mask: u32,
    pub ranges: &'static [RangeInclusive<u32>],
    /// Whether the masked argument must lie in one of the `ranges`, or in none of them.
    pub is_inside: bool,
}

const fn among(argument: usize, ranges: &'static [RangeInclusive<u32>]) -> Condition {
    Condition { argument, mask: u32::MAX, ranges, is_inside: true }
}
const fn other_than(argument: usize, ranges: &'static [RangeInclusive<u32>]) -> Condition {
    Condition { argument, mask: u32::MAX, ranges, is_inside: false }
}
const fn any_bit(argument: usize, mask: u32) -> Condition {
    Condition { argument, mask, ranges: &[0..=0], is_inside: false }
}

impl Condition {
    fn value(&self, args: [u64; 6]) -> u32 {
        args[self.argument] as u32 & self.mask
    }
    fn holds(&self, args: [u64; 6]) -> bool {
        self.ranges.iter().any(|range| range.contains(&self.value(args))) == self.is_inside
    }
}

pub struct Rule {
    pub call: i64,
    /// What messages call the argument of the first condition.
    noun: &'static str,
    /// The rule applies if all of these hold.
    pub conditions: &'static [Condition],
    pub answer: Result<i64, i32>,
}

impl Rule {
    /// Names the request, such as `advice 102`.
    pub fn describe(&self, args: [u64; 6]) -> String {
        match self.conditions[0].value(args) {
            value if self.noun == FLAGS || value >= 0x1000 => format!("{} {value:#x}", self.noun),
            value => format!("{} {value}", self.noun),
        }
    }
}

const fn fails(call: i64, noun: &'static str, conditions: &'static [Condition], error: i32) -> Rule {
    Rule { call, noun, conditions, answer: Err(error) }
}

const FLAGS: &str = "flags";
const MAP_DROPPABLE: u32 = 0x8;
/// The commands of `membarrier`, without those for `rseq` and the query of registrations (Linux 6.3).
const BARRIERS: u32 = 0x7f;
/// The scheduling policies before `SCHED_EXT` (Linux 6.12).
const POLICIES: &[RangeInclusive<u32>] = &[0..=6];

static RULES: &[Rule] = &[
    // Excludes `MADV_COLLAPSE` (6.1), the poisoning of pages, and the guard pages (6.13) that glibc tries for stacks.
    fails(SYS_madvise, "advice", &[other_than(2, &[0..=24])], EINVAL),
    fails(SYS_mmap, FLAGS, &[any_bit(3, MAP_DROPPABLE)], EINVAL),
    fails(SYS_mremap, FLAGS, &[any_bit(3, !0x7)], EINVAL),
    // Few hosts have reserved any huge pages.
    fails(SYS_mmap, FLAGS, &[any_bit(3, MAP_HUGETLB as u32)], ENOMEM),
    fails(SYS_shmget, FLAGS, &[any_bit(2, SHM_HUGETLB as u32)], ENOMEM),
    // Excludes huge pages, `MFD_EXEC` and `MFD_NOEXEC_SEAL` (6.3).
    fails(SYS_memfd_create, FLAGS, &[any_bit(1, !(MFD_CLOEXEC | MFD_ALLOW_SEALING))], EINVAL),
    fails(SYS_membarrier, "command", &[any_bit(0, !BARRIERS)], EINVAL),
    Rule { call: SYS_membarrier, noun: "command", conditions: &[among(0, &[0..=0])], answer: Ok(BARRIERS as i64) },
    // Excludes what depends on the CPU or the configuration, such as `PR_SET_VMA`, and all from `PR_SET_MDWE` (6.3)
    // on. Without `PR_GET_AUXV` (6.4), programs read `/proc/self/auxv`.
    fails(SYS_prctl, "option", &[other_than(0, &[1..=47, 55..=58])], EINVAL),
    // `PR_SET_THP_DISABLE` takes flags since 6.18.
    fails(SYS_prctl, "option", &[among(0, &[41..=41]), any_bit(2, u32::MAX)], EINVAL),
    // Leaves the segment bases and `CPUID` faulting. Excludes AMX, tagged addresses (6.4) and shadow stacks (6.6).
    fails(SYS_arch_prctl, "option", &[other_than(0, &[0x1001..=0x1012])], EINVAL),
    fails(SYS_seccomp, FLAGS, &[any_bit(1, !0x3f)], EINVAL),
    fails(SYS_sched_get_priority_min, "policy", &[other_than(0, POLICIES)], EINVAL),
    fails(SYS_sched_get_priority_max, "policy", &[other_than(0, POLICIES)], EINVAL),
    fails(
        SYS_sched_setscheduler,
        "policy",
        &[Condition { mask: !(SCHED_RESET_ON_FORK as u32), ..other_than(1, POLICIES) }],
        EINVAL,
    ),
    // The auxiliary clocks (6.17). The clocks of processes have negative numbers.
    fails(SYS_clock_getres, "clock", &[among(0, &[12..=i32::MAX as u32])], EINVAL),
    // Excludes `F_DUPFD_QUERY` (6.10), `F_CREATED_QUERY` (6.12) and delegations (6.19).
    fails(SYS_fcntl, "command", &[other_than(1, &[0..=38, 1024..=1026, 1030..=1036])], EINVAL),
    // `F_ADD_SEALS` with `F_SEAL_EXEC` (6.3)
    fails(SYS_fcntl, "seal", &[any_bit(2, !0x1f), among(1, &[1033..=1033])], EINVAL),
    // The identity of a file system (6.9), `PROCMAP_QUERY` and the queries of namespaces (6.11), by type and number
    fails(
        SYS_ioctl,
        "request",
        &[Condition { mask: 0xffff, ..among(1, &[0x1500..=0x15ff, 0x6611..=0x6611, 0xb705..=0xb7ff]) }],
        ENOTTY,
    ),
    // Excludes `AT_EXECVE_CHECK` (6.14).
    fails(SYS_execveat, FLAGS, &[any_bit(4, !((AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW) as u32))], EINVAL),
    // Only some configurations can merge equal pages, so that hint is ignored.
    Rule { call: SYS_madvise, noun: "advice", conditions: &[among(2, &[12..=13])], answer: Ok(0) },
];

/// The hints about transparent huge pages save CPU time and memory, so they are ignored only where they would fail.
static HUGE_PAGE_HINTS: Rule =
    Rule { call: SYS_madvise, noun: "advice", conditions: &[among(2, &[14..=15])], answer: Ok(0) };

/// Returns the rules for this host's seccomp filter, which itself gives the answer 0.
pub fn rules() -> impl Iterator<Item = &'static Rule> {
    // SAFETY: the range is empty, so the kernel only validates the advice.
    let lacks_huge_pages = unsafe { madvise(std::ptr::null_mut(), 0, MADV_HUGEPAGE) } != 0;
    RULES.iter().chain(lacks_huge_pages.then_some(&HUGE_PAGE_HINTS))
}

/// Returns the rule for a call that has reached the supervisor, if there is one.
pub fn rule_for(call: i64, args: [u64; 6]) -> Option<&'static Rule> {
    RULES.iter().find(|rule| rule.call == call && rule.conditions.iter().all(|condition| condition.holds(args)))
}
