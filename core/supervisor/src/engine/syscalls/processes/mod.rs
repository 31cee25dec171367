//! System calls for processes, signals, futexes and time.
mod futex;
mod lifecycle;
pub mod semaphores;
mod time;

use super::table::{calls, Emulation};
use super::Outcome;
use crate::engine::Engine;

#[rustfmt::skip]
pub(super) static CALLS: &[Emulation] = calls! {
    Engine::clock_gettime => SYS_clock_gettime;
    Engine::gettimeofday => SYS_gettimeofday;
    Engine::time => SYS_time;
    Engine::nanosleep => SYS_nanosleep;
    Engine::clock_nanosleep => SYS_clock_nanosleep;
    |engine, _| engine.sched_yield() => SYS_sched_yield;
    Engine::alarm => SYS_alarm;
    Engine::setitimer => SYS_setitimer;
    Engine::getitimer => SYS_getitimer;
    Engine::times => SYS_times;
    Engine::getrusage => SYS_getrusage;
    Engine::futex => SYS_futex;
    Engine::clone => SYS_clone SYS_clone3 SYS_fork SYS_vfork;
    Engine::execve => SYS_execve;
    |_, _| Ok(Outcome::Exit) => SYS_exit;
    |_, _| Ok(Outcome::ExitGroup) => SYS_exit_group;
    Engine::set_tid_address => SYS_set_tid_address;
    Engine::wait => SYS_wait4 SYS_waitid;
    Engine::kill => SYS_kill SYS_tkill SYS_tgkill SYS_rt_sigqueueinfo SYS_rt_tgsigqueueinfo;
    Engine::wait_for_signal => SYS_pause SYS_rt_sigsuspend SYS_rt_sigtimedwait;
};
