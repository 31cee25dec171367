//! The part of the sweep of requests that concerns threads: stalls, and the notices to the harness.
use super::Engine;
use super::arch::abi::*;
use super::kernel::listener::Call;
use super::schedule::Pause;

/// The calls with which a thread waits for a reply. It holds no interpreter lock there, so other threads keep running.
const WAITS: [i64; 10] = [
    SYS_poll,
    SYS_ppoll,
    SYS_select,
    SYS_pselect6,
    SYS_epoll_wait,
    SYS_epoll_pwait,
    SYS_epoll_pwait2,
    SYS_read,
    SYS_recvfrom,
    SYS_recvmsg,
];

fn is_wait(call: Call) -> bool {
    let [_, operation, ..] = call.args;
    let number = i64::from(call.number);
    let operation = operation as i32 & FUTEX_CMD_MASK;
    WAITS.contains(&number) || number == SYS_futex && matches!(operation, FUTEX_WAIT | FUTEX_WAIT_BITSET)
}

impl Engine {
    /// Suspends the thread of a new system call if the sweep has chosen to stall it. Returns whether it did so.
    pub(super) fn stall_if_chosen(&mut self, call: Call) -> bool {
        let stalls = self.world.has_waiting_choices() && is_wait(call) && self.world.stalls_thread(call.tid);
        if stalls {
            self.schedule.pause(Pause::Thread(call.tid), call.tid);
        }
        stalls
    }

    /// Resumes the threads whose stall has ended, and tells the harness if a hit has begun or ended.
    pub(super) fn follow_sweep(&mut self) {
        let (has_news, resumed) = self.world.take_sweep_news();
        for tid in resumed {
            self.schedule.resume(Pause::Thread(tid));
        }
        if has_news {
            self.announce("hits");
        }
    }
}
