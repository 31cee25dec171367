//! Statistics on the calls from clients to servers, from which a campaign learns their timeouts. They change no run.
//!
//! A *call* lasts from a client's write to the next bytes that its socket receives. Its timeout shows in the first wait
//! of the thread that wrote. Other threads do not count, because a dedicated reader blocks without a timeout even if
//! every caller has one.
use super::Flow;
use crate::engine::clock::MILLISECOND;
use crate::engine::collections::VecMap;
use crate::engine::long_waits::OWN_WAIT_OBJECTS;
use crate::engine::world::World;
use crate::engine::world::links::Link;
use crate::engine::world::object::Kind;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The number of distinct durations that one histogram holds.
const DURATIONS_MAX: usize = 64;

/// Counts of durations, in milliseconds and rounded to two significant digits.
#[derive(Default)]
struct Histogram(BTreeMap<u64, u64>);

impl Histogram {
    fn add(&mut self, ns: u64) {
        let ms = ns / MILLISECOND + u64::from(ns % MILLISECOND >= MILLISECOND / 2);
        let unit = 10u64.pow(ms.max(10).ilog10() - 1);
        let rounded = (ms + unit / 2) / unit * unit;
        if self.0.len() < DURATIONS_MAX || self.0.contains_key(&rounded) {
            *self.0.entry(rounded).or_default() += 1;
        }
    }
    fn to_json(&self) -> Value {
        self.0.iter().map(|(ms, count)| json!([ms, count])).collect()
    }
}

#[derive(Default)]
struct Statistics {
    calls: u64,
    /// The timeouts of the waits for a single reply.
    timeouts: Histogram,
    /// The number of such waits that had no timeout.
    unbounded: u64,
    /// The timeouts of event loops, each of which is only the loop's nearest timer.
    loop_timeouts: Histogram,
    /// The times after which the client closed a connection that a fault had stalled.
    gave_up: Histogram,
    longest: u64,
}

#[derive(Default)]
pub struct Calls {
    /// The thread whose system call is being handled.
    pub thread: i32,
    /// Whether that thread belongs to a command or a client program, not to one of a node's own programs.
    pub(super) is_command: bool,
    /// For each thread, the socket of a call that it has begun and not yet waited for.
    unawaited: BTreeMap<i32, usize>,
    statistics: VecMap<Link, Statistics>,
}

impl World {
    pub fn enter_thread(&mut self, tid: i32, is_command: bool) {
        self.dependencies.calls.thread = tid;
        self.dependencies.calls.is_command = is_command;
    }

    /// Returns whether the current system call belongs to a command or a client program.
    pub(in crate::engine::world) fn is_in_command(&self) -> bool {
        self.dependencies.calls.is_command
    }

    /// Notes that the client of `flow` has written something.
    pub(super) fn begin_call(&mut self, flow: Flow) {
        let (now, is_command) = (self.clock.now(), self.dependencies.calls.is_command);
        let Some(client) = self.stream(flow.client) else { return };
        let is_new = client.tcp.call_began.is_none();
        client.tcp.call_began.get_or_insert(now);
        client.tcp.is_of_command = is_command;
        if is_new && is_command {
            self.dependencies.requests.sent(flow.link.0, now);
        }
        let calls = &mut self.dependencies.calls;
        calls.statistics.entry(flow.link).or_default().calls += u64::from(is_new);
        calls.unawaited.insert(calls.thread, flow.client);
    }

    /// Ends the call on `socket`, if any, because `reply` has arrived or, without one, the socket is being closed.
    pub(in crate::engine::world) fn end_call(&mut self, socket: usize, reply: Option<&[u8]>) {
        let (now, has_given_up) = (self.clock.now(), reply.is_none() && self.is_silenced(socket));
        let Some(tcp) = self.stream(socket).map(|stream| &mut stream.tcp) else { return };
        let (Some(flow), Some(began), false) = (tcp.flow, tcp.call_began.take(), tcp.is_aborted) else { return };
        if let Some(reply) = reply.filter(|_| tcp.is_of_command) {
            self.dependencies.requests.answered(flow.link.0, began, reply);
        }
        let statistics = self.dependencies.calls.statistics.entry(flow.link).or_default();
        statistics.longest = statistics.longest.max(now - began);
        if has_given_up {
            statistics.gave_up.add(now - began);
        }
    }

    /// Notes that thread `tid` blocks on `objects`.
    pub fn watch_wait(&mut self, tid: i32, objects: &[usize], deadline: Option<u64>) {
        let Some(&socket) = self.dependencies.calls.unawaited.get(&tid) else { return };
        let call = self.find_stream(socket).and_then(|stream| stream.tcp.call_began.and(stream.tcp.flow));
        let watches = |object: &usize| match self.find(*object).map(|found| &found.kind) {
            Some(Kind::Epoll(_)) => self.find(socket).is_some_and(|it| it.watchers.iter().any(|w| w.epoll == *object)),
            _ => *object == socket,
        };
        if call.is_some() && !objects.iter().any(watches) {
            return;
        }
        let (now, calls) = (self.clock.now(), &mut self.dependencies.calls);
        calls.unawaited.remove(&tid);
        let Some(statistics) = call.and_then(|flow| calls.statistics.get_mut(&flow.link)) else { return };
        let is_own = objects.len() <= OWN_WAIT_OBJECTS && objects.contains(&socket);
        match deadline.map(|at| at.saturating_sub(now)) {
            Some(timeout) if is_own => statistics.timeouts.add(timeout),
            Some(timeout) => statistics.loop_timeouts.add(timeout),
            None => statistics.unbounded += u64::from(is_own),
        }
    }

    /// Returns the field `dependencies` of the report.
    pub fn report_calls(&self) -> Value {
        let describe = |((client, server), one): (&Link, &Statistics)| {
            json!({
                "caller": self.nodes[*client].name,
                "callee": self.nodes[*server].name,
                "calls": one.calls,
                "timeouts_ms": one.timeouts.to_json(),
                "unbounded": one.unbounded,
                "loop_timeouts_ms": one.loop_timeouts.to_json(),
                "gave_up_ms": one.gave_up.to_json(),
                "longest_ms": one.longest / MILLISECOND,
            })
        };
        self.dependencies.calls.statistics.iter().map(describe).collect()
    }
}
