//! Stalls of threads at system calls and atomic instructions, as when the kernel gives their processor to another
//! program.
//!
//! Without them, a thread keeps running through every call that does not block, and no other thread gets between the
//! steps of its request. Most calls are polls and reads, however, and stalling them all would only starve the load.
//! Each *place* therefore gets about the same number of stalls, no matter how often threads pass it. A thread passes an
//! atomic instruction only if the tracer happens to watch for it there; see `tracer::atomics`.
use super::Engine;
use super::arch::{abi::*, breakpoints};
use super::clock::MILLISECOND;
use super::collections::VecMap;
use super::kernel::memory;
use super::launch::Launch;
use super::noise::{QUOTED_BYTES, pause, quoted};
use super::schedule::Pause;
use super::syscalls::table;
use super::threads::{State, Thread};
use super::tracer::{atomics::Walk, atomics::Watch, interrupts::Action, mappings, mappings::Mapping};
use super::world::event_queue::Event;
use super::world::object::Kind;
use serde_json::{Value, json};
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
/// The mean time between two watches for atomic instructions on a node. Most do not end in a stall.
const WATCH_PERIOD: u64 = 10 * MILLISECOND;
/// A run gets its first watches at that pace, and later one for every so many turns of threads. A watch costs about as
/// much as ten turns, so that pace would double the cost of a long run of a large server.
const FIRST_WATCHES: u64 = 1000;
const TURNS_PER_WATCH: u64 = 200;
/// The share of the watches that look for more sites, while steps are left. The others use the known sites.
const WALKS: f64 = 0.1;
/// A walk may begin during the first steps of a run, and later if the walks have taken one step for every so many turns
/// of threads. A step costs about as much as a turn.
const FIRST_STEPS: u64 = 5000;
const TURNS_PER_STEP: u64 = 20;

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
    /// The thread is about to execute the atomic instruction at this address.
    Atomic(u64),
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
    /// The end of the latest stall. A node has one at a time, so that a race is blamed on the right one. Only a new
    /// thread may stall meanwhile, or threads would begin in the order of their creation while their creator stalls.
    stalled_until: u64,
    /// The time by which the stalls so far will be within the node's share.
    balanced_at: u64,
    /// The number of times that a watch could have begun.
    turns: u64,
    /// The number of watches that have begun.
    watches: u64,
}

impl NodeStalls {
    /// Counts a pass, and returns the probability of a stall. `elapsed` is the time since the noise began.
    fn chance(&mut self, place: Place, now: u64, elapsed: u64) -> f64 {
        let passes = self.passes.entry(place).or_default();
        *passes += 1;
        if now <= self.stalled_until && place.0 != Moment::Start {
            return 0.0;
        }
        let wanted = (elapsed / PERIOD + FIRST_PERIODS) as f64 / *passes as f64;
        let room = 1.0 - self.balanced_at.saturating_sub(now) as f64 / BURST as f64;
        // Only the watched thread notices an atomic instruction, so the others pass it in any case.
        (wanted * room).min(if matches!(place.0, Moment::Atomic(_)) { 1.0 } else { CHANCE_MAX })
    }
    /// Counts a turn of a thread, and returns the probability of a watch for atomic instructions.
    fn chance_of_watch(&mut self, elapsed: u64) -> f64 {
        self.turns += 1;
        ((elapsed / WATCH_PERIOD + FIRST_PERIODS) as f64 / self.turns as f64).min(CHANCE_MAX)
    }
    fn add(&mut self, now: u64, duration: u64) {
        self.stalled_until = self.stalled_until.max(now + duration);
        self.balanced_at = self.balanced_at.max(now) + TIME_PER_STALL * duration;
    }
}

#[derive(Default)]
pub struct Stalls(VecMap<usize, NodeStalls>);

impl Engine {
    /// Decides whether thread `tid`, whose turn has come, stalls instead. If so, suspends it and returns `true`.
    pub(super) fn stall_at_call(&mut self, tid: i32) -> bool {
        let (Some(_), Some(thread)) = (self.world.noise.stalls.random(), self.threads.get(&tid)) else { return false };
        let Some(place) = self.place_of(thread) else { return false };
        self.stall_by_chance(tid, place)
    }

    /// May have the tracer watch for atomic instructions of thread `tid`, which is about to start or to get the result
    /// of its call.
    pub(super) fn watch_atomics(&mut self, tid: i32) {
        match self.choose_watch(tid) {
            Some(watch) if self.threads[&tid].state == State::Held => self.channel.atomics.prepare(tid, watch),
            Some(watch) => self.channel.interrupt(tid, Action::Watch(watch)),
            None => {}
        }
    }

    fn choose_watch(&mut self, tid: i32) -> Option<Watch> {
        self.world.noise.stalls.random()?;
        let thread = self.threads.get(&tid)?;
        let process = &self.processes[thread.process];
        if !breakpoints::ARE_SUPPORTED || process.threads_made == 1 || thread.is_signalled {
            return None;
        }
        self.place_of(thread)?;
        let (noise, now) = (&mut self.world.noise, self.clock.now());
        let stalls = self.stalls.0.entry(process.node).or_default();
        let chance = stalls.chance_of_watch(now - noise.began?);
        let random = noise.watches.random()?;
        // A thread is alone after `execve`, when the tracer waits for its calls and cannot take an interrupt.
        let is_other = |other: &Thread| other.process == thread.process && other.tid != tid;
        if !random.bernoulli(chance) || !self.threads.values().any(is_other) {
            return None;
        }
        let turns: u64 = self.stalls.0.values().map(|node| node.turns).sum();
        let watches: u64 = self.stalls.0.values().map(|node| node.watches).sum();
        if watches >= FIRST_WATCHES + turns / TURNS_PER_WATCH {
            return None;
        }
        self.stalls.0.entry(process.node).or_default().watches += 1;
        let sites = self.channel.atomics.sites_of(tid);
        let may_walk = self.channel.atomics.steps() < FIRST_STEPS + turns / TURNS_PER_STEP;
        if may_walk && (sites.is_empty() || random.bernoulli(WALKS)) {
            return Some(Watch::Walk(Walk::NEW));
        }
        sites.get(random.within((0, sites.len() as u64)) as usize).copied().map(Watch::Stop)
    }

    /// Decides whether the running thread `tid`, which the tracer has stopped at `address`, stalls there. If so, suspends
    /// it and returns `true`.
    pub(super) fn stall_at_atomic(&mut self, tid: i32, address: u64) -> bool {
        let stalls = self.threads.contains_key(&tid) && self.stall_by_chance(tid, (Moment::Atomic(address), None));
        if let Some(thread) = self.threads.get_mut(&tid).filter(|_| stalls) {
            thread.state = State::Held;
        }
        stalls
    }

    fn stall_by_chance(&mut self, tid: i32, place: Place) -> bool {
        let thread = &self.threads[&tid];
        let (node, now) = (self.processes[thread.process].node, self.clock.now());
        let (noise, stalls) = (&mut self.world.noise, self.stalls.0.entry(node).or_default());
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
            State::Held if !thread.has_run => return Some((Moment::Start, None)),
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
        let mut stall = json!({"node": node, "after_ns": elapsed, "lasted_ns": duration, "data": null});
        if let Moment::Atomic(address) = moment {
            let (file, offset) = origin_of(thread.tid, address).unzip();
            stall["file"] = file.into();
            stall["instruction"] = offset.unwrap_or(address).into();
        }
        if let Moment::Before(number) | Moment::Woken(number) = moment {
            stall["call"] = table::name(number.into()).into();
            stall["was_woken"] = thread.has_waited.into();
            stall["data"] = written(thread).as_deref().map(quoted).into();
        }
        match object {
            Some(Object::Output(number)) => stall["output"] = number.into(),
            Some(Object::Connection(peer)) => stall["peer"] = self.world.nodes[peer].name.as_str().into(),
            Some(Object::File) => stall["file"] = file_name(thread).into(),
            Some(Object::Other) | None => {}
        }
        stall
    }
}

/// Returns the name of the file that holds the code at `address`, and the offset there. Generated code has no file.
fn origin_of(tid: i32, address: u64) -> Option<(String, u64)> {
    let holds_code = |mapping: &Mapping| mapping.inode != 0 && (mapping.start..mapping.end).contains(&address);
    let mapping = mappings::of(tid).ok()?.into_iter().find(holds_code)?;
    Some((mapping.name.rsplit('/').next()?.into(), address - mapping.start + mapping.offset))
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
