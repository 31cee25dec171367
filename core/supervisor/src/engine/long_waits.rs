//! Finds the threads that wait on a TCP connection for a long time, so that a report can explain a hang.
//!
//! The main loop looks at the blocked threads at regular times. Looking changes nothing in the run.
use super::Engine;
use super::arch::abi;
use super::clock::{SECOND, START};
use super::threads::{State, Thread, WaitFor};
use super::world::silence::{Awaited, Peer, Silence};
use crate::engine::collections::VecMap;
use serde_json::{Value, json};

/// Shorter waits are common in a healthy system.
const WAIT_MIN: u64 = SECOND;
/// The number of waits that the report holds. The shortest ones are dropped first.
const WAITS_MAX: usize = 500;
const PEER_CHANGES_MAX: usize = 16;
const COMMAND_BYTES_MAX: usize = 1000;
/// The number of objects above which a wait counts as that of an event loop. A second one may serve to wake the thread.
pub(super) const OWN_WAIT_OBJECTS: usize = 2;

/// What ends a wait if the connection stays silent.
#[derive(Clone, Copy)]
enum Limit {
    /// The thread waits for this connection alone, with this timeout.
    Call(Option<u64>),
    /// The thread runs an event loop. Whether one of the loop's timers concerns this connection is unknown.
    Loop { has_timer: bool },
}

/// The identity of a wait. A thread that polls a silent connection again and again is in one wait.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    since: u64,
    process: usize,
    socket: usize,
}

struct Wait {
    command: String,
    silence: Silence,
    limit: Limit,
    last_seen: u64,
    /// The states of the peer, each with the time at which it was first seen.
    peer_states: Vec<(u64, Peer)>,
}

#[derive(Default)]
pub struct LongWaits {
    waits: VecMap<Key, Wait>,
    omitted: u64,
}

impl LongWaits {
    fn note(&mut self, now: u64, key: Key, silence: Silence, limit: Limit, pid: i32) {
        let (command, mut peer_states) = match self.waits.remove(&key) {
            Some(known) => (known.command, known.peer_states),
            None => (command_line(pid), vec![]),
        };
        if peer_states.last().is_none_or(|(_, state)| *state != silence.peer) {
            peer_states.truncate(PEER_CHANGES_MAX - 1);
            peer_states.push((now, silence.peer));
        }
        self.waits.insert(key, Wait { command, silence, limit, last_seen: now, peer_states });
    }

    /// Drops the waits above the limit. Those that continue at `now` are dropped last.
    fn trim(&mut self, now: u64) {
        let excess = self.waits.len().saturating_sub(WAITS_MAX);
        if excess == 0 {
            return;
        }
        let importance = |(key, wait): (&Key, &Wait)| (wait.last_seen == now, wait.last_seen - key.since, *key);
        let mut ranked: Vec<_> = self.waits.iter().map(importance).collect();
        ranked.sort_unstable();
        for (_, _, key) in &ranked[..excess] {
            self.waits.remove(key);
        }
        self.omitted += excess as u64;
    }
}

fn command_line(pid: i32) -> String {
    let mut bytes = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    bytes.truncate(COMMAND_BYTES_MAX);
    String::from_utf8_lossy(&bytes).replace('\0', " ").trim().into()
}

impl Engine {
    pub(super) fn record_long_waits(&mut self) {
        let now = self.clock.now();
        let mut found: Vec<_> = self.threads.values().flat_map(|thread| self.waits_of(thread)).collect();
        found.retain(|(key, ..)| key.since + WAIT_MIN <= now);
        for (key, silence, limit) in found {
            self.long_waits.note(now, key, silence, limit, self.processes[key.process].pid);
        }
        self.long_waits.trim(now);
    }

    /// Returns the connections on which a thread of a node is blocked, except those that are merely idle.
    fn waits_of(&self, thread: &Thread) -> Vec<(Key, Silence, Limit)> {
        let (State::Waiting, WaitFor::Objects(objects)) = (thread.state, &thread.wait) else { return vec![] };
        let node = self.processes[thread.process].node;
        if node == 0 || self.config.nodes[node - 1].is_harness {
            return vec![];
        }
        let watched = self.world.watched_through(objects);
        let has_timer = thread.deadline.is_some() || watched.iter().any(|object| self.world.is_armed_timer(*object));
        let wait_on = |socket: usize| {
            let silence = self.world.silence(socket)?;
            let is_own = objects.len() <= OWN_WAIT_OBJECTS && objects.contains(&socket);
            if !self.is_notable(thread, &silence, is_own) {
                return None;
            }
            let since = match silence.awaited {
                Awaited::Reply(requested) => requested,
                Awaited::Data | Awaited::Room if is_own => thread.blocked_at,
                _ => silence.last_activity,
            };
            let limit = match is_own {
                true => Limit::Call(self.timeout_of(thread)),
                false => Limit::Loop { has_timer },
            };
            Some((Key { since, process: thread.process, socket }, silence, limit))
        };
        watched.iter().copied().filter_map(wait_on).collect()
    }

    /// Returns the timeout that a blocked thread asked for. The deadline of a poll also includes the timer slack.
    fn timeout_of(&self, thread: &Thread) -> Option<u64> {
        let is_poll = thread.is_in(&[abi::SYS_poll, abi::SYS_ppoll, abi::SYS_select, abi::SYS_pselect6]);
        let slack = if is_poll { self.config.slack_ns } else { 0 };
        thread.deadline.map(|deadline| deadline.saturating_sub(thread.blocked_at + slack))
    }

    /// Returns whether a wait may be part of a hang. Event loops and servers wait on idle connections all the time.
    fn is_notable(&self, thread: &Thread, silence: &Silence, is_own: bool) -> bool {
        if silence.awaited != Awaited::Data || silence.peer == Peer::Gone {
            return true;
        }
        let mut descriptors = self.processes[thread.process].descriptors.values();
        is_own && (silence.is_caller || descriptors.any(|it| self.world.has_unaccepted_connections(it.object)))
    }

    /// Returns the field `waits` of the report.
    pub(super) fn report_long_waits(&self) -> Value {
        let waits: Value = self.long_waits.waits.iter().map(|(key, wait)| self.describe_wait(key, wait)).collect();
        json!({"found": waits, "omitted": self.long_waits.omitted})
    }

    fn describe_wait(&self, key: &Key, wait: &Wait) -> Value {
        let wall_ns = |time: u64| self.config.epoch_s * SECOND + (time - START);
        let process = &self.processes[key.process];
        let awaited = match wait.silence.awaited {
            Awaited::Connection => "connection",
            Awaited::Reply(_) => "reply",
            Awaited::Data => "data",
            Awaited::Room => "room",
        };
        let (limit, timeout_ns) = match wait.limit {
            Limit::Call(None) => ("none", None),
            Limit::Call(timeout) => ("timeout", timeout),
            Limit::Loop { has_timer: false } => ("loop-without-timer", None),
            Limit::Loop { has_timer: true } => ("loop", None),
        };
        let describe_state = |(time, state): &(u64, Peer)| {
            let name = match state {
                Peer::Gone => "gone",
                Peer::Unreachable => "unreachable",
                Peer::Paused => "paused",
                Peer::NotReading => "not-reading",
                Peer::Silent => "silent",
            };
            json!([wall_ns(*time), name])
        };
        let peer = match wait.silence.peer_node {
            Ok(node) => self.world.nodes[node].name.clone(),
            Err(address) => address.to_string(),
        };
        json!({
            "node": self.world.nodes[process.node].name,
            "pid": process.inner_id,
            "command": wait.command,
            "peer": peer,
            "port": wait.silence.port,
            "is_caller": wait.silence.is_caller,
            "awaited": awaited,
            "since_ns": wall_ns(key.since),
            "until_ns": wall_ns(wait.last_seen),
            "limit": limit,
            "timeout_ns": timeout_ns,
            "keepalive_s": wait.silence.keepalive_s,
            "peer_states": wait.peer_states.iter().map(describe_state).collect::<Value>(),
        })
    }
}
