//! Makes the kernel cut a program's write short.
//!
//! The supervisor can change neither the arguments of a call nor the offset of a program's descriptor. A write that
//! begins below `RLIMIT_FSIZE`, however, ends at that limit without a signal, as it does on a disk that becomes full.
use libc::{RLIMIT_FSIZE, prlimit, rlimit};
use std::ptr::{null, null_mut};

/// A limit on the size of the files that a process writes. Dropping it restores the previous limit.
pub struct SizeLimit {
    tid: i32,
    previous: rlimit,
}

impl SizeLimit {
    /// Limits the process of thread `tid`. Returns `None` if the kernel refuses.
    pub fn impose(tid: i32, size: u64) -> Option<SizeLimit> {
        let mut previous = rlimit { rlim_cur: 0, rlim_max: 0 };
        // SAFETY: the pointers are null or valid.
        let is_known = unsafe { prlimit(tid, RLIMIT_FSIZE, null(), &mut previous) } == 0;
        let lower = rlimit { rlim_cur: size.min(previous.rlim_cur), ..previous };
        (is_known && set(tid, &lower)).then(|| SizeLimit { tid, previous })
    }
}

impl Drop for SizeLimit {
    fn drop(&mut self) {
        // This fails only if the thread is gone.
        set(self.tid, &self.previous);
    }
}

fn set(tid: i32, limit: &rlimit) -> bool {
    // SAFETY: the pointers are null or valid.
    unsafe { prlimit(tid, RLIMIT_FSIZE, limit, null_mut()) == 0 }
}
