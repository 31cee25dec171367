//! Stalls of threads at system calls, as when the kernel gives their processor to another program.
//!
//! Without them, a thread keeps running through every call that does not block, and no other thread gets between the
//! steps of its request. Most calls are polls and reads, however, and stalling them all would only starve the load.
//! Each *place* therefore gets about the same number of stalls, no matter how often threads pass it.
use super::arch::abi::*;
use super::clock::MILLISECOND;
use super::collections::VecMap;
use super::kernel::memory;
use super::launch::Launch;
use super::noise::{pause, quoted, QUOTED_BYTES};
use super::schedule::Pause;
use super::syscalls::table;
use super::threads::{State, Thread};
use super::world::event_queue::Event;
use super::world::object::Kind;
use super::Engine;
use serde_json::{json, Value};
use std::collections::BTreeMap;

/// The calls that reach the supervisor only if threads may stall there. A cache is often filled after such a read.
pub const FILE_READS: [i64; 2] = [SYS_pread64, SYS_preadv];

/// Stalls last for 1 to 32 ms. Python and Go let another thread run only after 5 and 10 ms.
const SHORTEST: u64 = MILLISECOND;
/// The mean time between two stalls at one place, on a node that has few places.
const PERIOD: u64 = 50 * MILLISECOND;
/// The periods with which each place is credited at the beginning, so that a short run has stalls too.
const FIRST_PERIODS: u64 = 10;
/// A race needs a second thread that passes the place without a stall.
const CHANCE_MAX: f64 = 0.5;
/// A node has a stalled thread for at most one part in this many of the time, so that it keeps up with its load.
const TIME_PER_STALL: u64 = 3;
/// The time by which a node may be ahead of that share. The nearer it is to this limit, the rarer its stalls become.
const BURST: u64 = 200 * MILLISECOND;

const WRITES: [i64; 3] = [SYS_write, SYS_pwrite64, SYS_sendto];
const GATHERED_WRITES: [i64; 2] = [SYS_writev, SYS_pwritev];
/// The other frequent calls whose first argument is a descriptor.
#[rustfmt::skip]
const ON_DESCRIPTORS: [i64; 11] = [
    SYS_read, SYS_readv, SYS_pread64, SYS_preadv, SYS_recvfrom, SYS_recvmsg, SYS_sendmsg, SYS_fsync, SYS_fdatasync,
    SYS_ftruncate, SYS_close,
];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Moment {
    /// The thread has not run yet.
    Start,
    Before(i32),
    /// The call with this number has blocked, and the thread was woken.
    Woken(i32),
}

/// What a call's descriptor refers to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Object {
    Output(i32),
    /// A connection with the node that has this index.
    Connection(usize),
    File,
    Other,
}

type Place = (Moment, Option<Object>);

#[derive(Default)]
struct NodeStalls {
    /// The number of times that threads have passed each place.
    passes: BTreeMap<Place, u64>,
    /// The end of the latest stall. A node has one at a time, so that a race is blamed on the right one.
    stalled_until: u64,
    /// The time by which the stalls so far will be within the node's share.
    balanced_at: u64,
}

impl NodeStalls {
    /// Counts a pass, and returns the probability of a stall. `elapsed` is the time since the noise began.
    fn chance(&mut self, place: Place, now: u64, elapsed: u64) -> f64 {
        let passes = self.passes.entry(place).or_default();
        *passes += 1;
        if now <= self.stalled_until {
            return 0.0;
        }
        let wanted = (elapsed / PERIOD + FIRST_PERIODS) as f64 / *passes as f64;
        let room = 1.0 - self.balanced_at.saturating_sub(now) as f64 / BURST as f64;
        (wanted * room).min(CHANCE_MAX)
    }
    fn add(&mut self, now: u64, duration: u64) {
        self.stalled_until = now + duration;
        self.balanced_at = self.balanced_at.max(now) + TIME_PER_STALL * duration;
    }
}

#[derive(Default)]
pub struct CallStalls(VecMap<usize, NodeStalls>);

impl Engine {
    /// Decides whether thread `tid`, whose turn has come, stalls instead. If so, suspends it and returns `true`.
    pub(super) fn stall_at_call(&mut self, tid: i32) -> bool {
        let (Some(_), Some(thread)) = (self.world.noise.stalls.random(), self.threads.get(&tid)) else { return false };
        let (node, now) = (self.processes[thread.process].node, self.clock.now());
        let Some(place) = self.place_of(thread) else { return false };
        let (noise, stalls) = (&mut self.world.noise, self.call_stalls.0.entry(node).or_default());
        let elapsed = now - noise.began.unwrap_or(now);
        let Some(random) = noise.stalls.random() else { return false };
        if !random.bernoulli(stalls.chance(place, now, elapsed)) {
            return false;
        }
        let duration = pause(random, SHORTEST);
        stalls.add(now, duration);
        if noise.stalls.count() {
            self.world.noise.stalls.last = self.describe_stall(thread, place, elapsed, duration);
        }
        self.schedule.pause(Pause::Stalled(tid), tid);
        self.world.events.add(now + duration, Event::EndOfStall { tid });
        true
    }

    /// Returns the place of a thread, or `None` if it must not stall there.
    fn place_of(&self, thread: &Thread) -> Option<Place> {
        let process = &self.processes[thread.process];
        let is_exempt = self.is_outside(process.node) || self.launch == Launch::Preparing(thread.process);
        // Whether the kernel restarts a call is nondeterministic, so a restart must not draw a random number.
        if is_exempt || thread.is_repeated || table::is_private(thread.call.number.into()) {
            return None;
        }
        let moment = match thread.state {
            State::Held if thread.call.id == 0 => return Some((Moment::Start, None)),
            State::Called | State::Answered(_) if thread.has_waited => Moment::Woken(thread.call.number),
            State::Called => Moment::Before(thread.call.number),
            _ => return None,
        };
        let has_descriptor = thread.is_in(&WRITES) || thread.is_in(&GATHERED_WRITES) || thread.is_in(&ON_DESCRIPTORS);
        Some((moment, has_descriptor.then(|| self.object_of(thread))))
    }

    fn object_of(&self, thread: &Thread) -> Object {
        let number = thread.call.args[0] as i32;
        let simulated = self.processes[thread.process].descriptors.get(&number);
        match simulated.and_then(|descriptor| self.world.find(descriptor.object)).map(|object| &object.kind) {
            Some(Kind::Stream(stream)) if stream.socket.is_tcp() && stream.peer.is_some() => {
                Object::Connection(stream.tcp.remote_node)
            }
            _ if matches!(number, STDOUT_FILENO | STDERR_FILENO) => Object::Output(number),
            Some(_) => Object::Other,
            None => Object::File,
        }
    }

    fn describe_stall(&self, thread: &Thread, (moment, object): Place, elapsed: u64, duration: u64) -> Value {
        let node = &self.world.nodes[self.processes[thread.process].node].name;
        let mut stall = json!({"node": node, "after_ns": elapsed, "lasted_ns": duration});
        if let Moment::Before(number) | Moment::Woken(number) = moment {
            stall["call"] = table::name(number.into()).into();
            stall["was_woken"] = thread.has_waited.into();
        }
        match object {
            Some(Object::Output(number)) => stall["output"] = number.into(),
            Some(Object::Connection(peer)) => stall["peer"] = self.world.nodes[peer].name.as_str().into(),
            Some(Object::File) => stall["file"] = file_name(thread).into(),
            Some(Object::Other) | None => {}
        }
        stall["data"] = written(thread).as_deref().map(quoted).into();
        stall
    }
}

/// Returns the name of the file that a call uses. Its directory and its inode would vary between runs.
fn file_name(thread: &Thread) -> Option<String> {
    let path = std::fs::read_link(format!("/proc/{}/fd/{}", thread.tid, thread.call.args[0] as i32)).ok()?;
    let name = path.file_name()?.to_string_lossy();
    let is_named_after_inode = !path.is_absolute() || name.starts_with('#');
    (!is_named_after_inode).then(|| name.into_owned())
}

/// Returns the first bytes that a call is about to write.
fn written(thread: &Thread) -> Option<Vec<u8>> {
    let [_, mut address, mut length, ..] = thread.call.args;
    if thread.is_in(&GATHERED_WRITES) {
        (address, length) = (memory::read_u64(thread.tid, address)?, memory::read_u64(thread.tid, address + 8)?);
    } else if !thread.is_in(&WRITES) {
        return None;
    }
    Some(memory::read(thread.tid, address, (length as usize).min(QUOTED_BYTES)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::clock::{MICROSECOND, SECOND};
    use crate::engine::random::Random;

    #[test]
    fn a_rare_place_stalls_as_often_as_a_frequent_one_and_the_node_keeps_most_of_its_time() {
        let (mut node, mut random) = (NodeStalls::default(), Random::stream(1, 0));
        let (mut stalls, mut stalled, end) = ([0; 21], 0, 100 * SECOND);
        for (step, now) in (0..end).step_by(100 * MICROSECOND as usize).enumerate() {
            // Twenty places are passed 500 times a second, and one 50 times.
            let call = if step % 200 == 0 { 20 } else { random.within((0, 20)) as usize };
            if random.bernoulli(node.chance((Moment::Before(call as i32), None), now, now)) {
                let duration = pause(&mut random, SHORTEST);
                node.add(now, duration);
                stalls[call] += 1;
                stalled += duration;
            }
        }
        assert!(stalls.iter().all(|count| (250..450).contains(count)), "{stalls:?}");
        assert!(stalled <= end / TIME_PER_STALL + BURST, "{stalled}");
    }
}
