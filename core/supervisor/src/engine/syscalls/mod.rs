//! System call emulation. Each family of calls is a module that lists its handlers in `CALLS`, and `table` specifies
//! what happens to all other calls.
pub mod table;

mod descriptors;
mod files;
mod host;
pub mod processes;
mod refusals;

pub use files::Files;
pub use host::{Identity, SYS_FILES};
pub use processes::semaphores::Semaphores;

use super::clock::code::STALL;
use super::threads::WaitFor;
use super::zygote::{ATTACH_STDIO, NEXT_PROGRAM};
use super::Engine;

/// The outcome of a system call: a result, or the action that the supervisor takes next.
pub enum Outcome {
    Return(i64),
    /// The kernel executes the call.
    Kernel,
    /// The kernel executes the call, and the thread blocks until its child calls `execve` or exits.
    Vfork,
    /// The handler has already answered the call by installing a descriptor. The thread is therefore running again.
    Answered(i64),
    /// The thread stays blocked until the condition holds or the optional deadline passes.
    Wait(WaitFor, Option<u64>),
    Exit,
    ExitGroup,
    /// The caller was killed.
    Gone,
}
use Outcome::*;

/// The outcome of a system call, or the errno with which it fails.
pub type Answer = Result<Outcome, i32>;

/// A system call and the thread that made it.
#[derive(Clone, Copy)]
pub struct Caller {
    pub tid: i32,
    pub process: usize,
    pub node: usize,
    /// The seccomp notification ID, which is required to install a descriptor in the caller.
    pub id: u64,
    pub number: i64,
    pub args: [u64; 6],
}

/// Blocks the calling thread until the monotonic time `time`. The thread's system call then returns `answer`.
fn sleep_until(time: u64, answer: i64) -> Answer {
    Ok(Wait(WaitFor::Time(answer), Some(time)))
}

impl Engine {
    pub(super) fn answer(&mut self, tid: i32) -> Answer {
        let thread = &self.threads[&tid];
        let (process, call) = (thread.process, thread.call);
        let node = self.processes[process].node;
        let caller = Caller { tid, process, node, id: call.id, number: i64::from(call.number), args: call.args };
        self.dispatch(caller)
    }

    fn dispatch(&mut self, c: Caller) -> Answer {
        self.note_inputs(c);
        self.restore_placeholder(c);
        match c.number {
            NEXT_PROGRAM => return self.next_program(),
            STALL => return self.stall(),
            ATTACH_STDIO => return self.attach_stdio(c),
            _ if self.is_preparation(c) => return Ok(Kernel),
            _ => {}
        }
        match table::handler(c.number) {
            Some(handler) => handler(self, c),
            None => self.refuse(c),
        }
    }
}
