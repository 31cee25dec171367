//! Capacities: a node answers only so many requests a second.
//!
//! Such a node has one virtual CPU. A thread that is about to write a reply first waits for its turn, and then for the
//! time that the reply costs. The node's other threads keep running, so they can accept and reject requests meanwhile.
//!
//! The price is on the reply, because only the reply shows whether the server did the work. These alternatives were
//! rejected, since both blame a server that sheds load:
//!
//! - A price on each request that is read makes a rejection as dear as an answer.
//! - A price on system calls and bytes does nearly the same: both take one read and one write. It also makes a batch
//!   as cheap as a single request, and needs a run to calibrate it.
mod cpu;

use super::Engine;
use super::clock::{MILLISECOND, SECOND};
use super::schedule::Pause;
use super::syscalls::Caller;
use super::world::address::Address;
use super::world::event_queue::Event;
use super::world::traffic::Work;
use super::world::traffic::framing::{Rejections, Reply};
use crate::engine::collections::{VecMap, json_object};
use cpu::{Cpu, Job};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The work of a rejection, in answers. It is not free, so that enough retries can still exhaust a server.
const REJECTION_WORK: f64 = 0.05;
/// The interval at which the CPU of a paused node is checked. Many faults can pause and resume a node.
const PAUSE_CHECK: u64 = 10 * MILLISECOND;
/// The report covers only this many seconds, so that a simulation of days has a small one.
pub(super) const REPORTED_SECONDS: u64 = 300;

#[derive(Default)]
pub struct Capacities {
    cpus: VecMap<usize, Cpu>,
    /// The time of each CPU's next event. Events for any other time are stale.
    next_event: VecMap<usize, u64>,
    /// The write of each thread that waits for a CPU, or has just had its turn.
    charged: VecMap<i32, Charge>,
    /// The names of the assumptions on which each node's prices have rested.
    assumed: VecMap<usize, BTreeSet<&'static str>>,
}

/// The work for `length` bytes that are written to `object`.
struct Charge {
    object: usize,
    length: usize,
    work: Work,
}

impl Capacities {
    pub fn limits(&self, node: usize) -> bool {
        self.cpus.get(&node).is_some_and(|cpu| cpu.answer_ns > 0.0)
    }
}

impl Engine {
    /// Suspends a thread until its node has done the work for a write to a pipe or a stream. Returns whether it did so.
    ///
    /// `peek` returns the bytes that the call has yet to write, without the given number of first bytes.
    pub(super) fn waits_to_write(
        &mut self,
        c: Caller,
        object: usize,
        peek: impl FnOnce(&mut Self, usize) -> Result<Vec<u8>, i32>,
    ) -> bool {
        if let Some(length) = self.take_paid(c, object) {
            // A stream is examined again, because the source of a `splice` may have grown meanwhile.
            if !self.world.prepay(object, length) {
                return false;
            }
        }
        if !self.world.may_be_work(c.node, object) {
            return false;
        }
        // The call itself reports an error.
        let write = peek(self, self.world.prepaid(object)).unwrap_or_default();
        let work = self.world.examine_write(c.node, object, &write);
        let waits = self.charge(c, Charge { object, length: write.len(), work });
        if !waits {
            self.world.prepay(object, write.len());
        }
        waits
    }

    /// Suspends a thread until its node has done the work for a UDP datagram. Returns whether it did so.
    pub(super) fn waits_to_send_datagram(&mut self, c: Caller, object: usize, to: Address, bytes: &[u8]) -> bool {
        if self.take_paid(c, object).is_some() {
            return false;
        }
        let work = self.world.examine_datagram(c.node, to, bytes);
        self.charge(c, Charge { object, length: bytes.len(), work })
    }

    /// Returns the number of bytes for which a thread has paid, if it has just had its turn for a write to `object`.
    fn take_paid(&mut self, c: Caller, object: usize) -> Option<usize> {
        let charge = self.capacities.charged.remove(&c.tid)?;
        self.world.count_replies(&charge.work);
        (charge.object == object).then_some(charge.length)
    }

    /// Queues a thread for its node's CPU, unless its write is free. Returns whether it did so.
    fn charge(&mut self, c: Caller, charge: Charge) -> bool {
        let replies = &charge.work.replies;
        if replies.is_empty() || !self.capacities.limits(c.node) {
            self.world.count_replies(&charge.work);
            return false;
        }
        let assumed = self.capacities.assumed.entry(c.node).or_default();
        assumed.extend(charge.work.assumption);
        assumed.extend(replies.contains(&Reply::Error).then_some("errors"));
        let work = replies.iter().map(|reply| if *reply == Reply::Rejection { REJECTION_WORK } else { 1.0 }).sum();
        let job = Job { tid: c.tid, work };
        self.schedule.pause(Pause::Working(c.tid), c.tid);
        if let Some(thread) = self.threads.get_mut(&c.tid) {
            thread.epolls_since_wait = 0;
        }
        // Rejections go first, as Linux prefers a thread that needs little CPU time.
        match replies.iter().all(|reply| *reply == Reply::Rejection) {
            true => self.change_cpu(c.node, |cpu| cpu.jobs.push_front(job)),
            false => self.change_cpu(c.node, |cpu| cpu.jobs.push_back(job)),
        }
        self.capacities.charged.insert(c.tid, charge);
        true
    }

    /// Handles an `Event::Cpu` that was queued for the time `due`.
    pub(super) fn fire_cpu_event(&mut self, node: usize, due: u64) {
        if self.capacities.next_event.get(&node) == Some(&due) {
            self.capacities.next_event.remove(&node);
            self.change_cpu(node, |_| {});
        }
    }

    /// Brings a CPU up to the present, applies `change`, and queues the CPU's next event.
    fn change_cpu(&mut self, node: usize, change: impl FnOnce(&mut Cpu)) {
        let (now, is_paused) = (self.clock.now(), self.world.nodes[node].paused);
        let cpu = self.capacities.cpus.entry(node).or_default();
        if is_paused {
            cpu.idle_until(now);
        }
        loop {
            if let Some(killed) = cpu.jobs.front_mut().filter(|job| !self.threads.contains_key(&job.tid)) {
                killed.work = 0.0;
                self.capacities.charged.remove(&killed.tid);
            }
            let Some(tid) = cpu.work_until(now) else { break };
            self.schedule.resume(Pause::Working(tid));
        }
        change(cpu);
        let Some(due) = cpu.due().map(|due| if is_paused { now + PAUSE_CHECK } else { due }) else { return };
        if self.capacities.next_event.insert(node, due) != Some(due) {
            self.world.events.add(due, Event::Cpu { node, due });
        }
    }

    /// Executes the command `capacity`.
    pub(super) fn set_capacities(&mut self, command: &Value) -> Result<Value, String> {
        self.world.traffic.follow_replies();
        for (name, texts) in command["rejections"].as_object().into_iter().flatten() {
            let node = self.node(&json!(name))?;
            let texts =
                serde_json::from_value(texts.clone()).map_err(|_| format!("{name}: expected a list of texts"))?;
            self.world.traffic.rejections.insert(node, Rejections(texts));
        }
        let mut busy = Map::new();
        for (name, rate) in command["nodes"].as_object().ok_or("nodes: expected an object")? {
            let node = self.node(&json!(name))?;
            let answer_ns = match rate.as_f64() {
                Some(rate @ 1e-6..) => SECOND as f64 / rate,
                None if rate.is_null() => 0.0,
                _ => return Err(format!("{name}: expected a positive number of requests a second, or null")),
            };
            self.change_cpu(node, |cpu| cpu.answer_ns = answer_ns);
            if let Some((_, output)) = self.world.maelstrom_stdio(node) {
                self.world.notify(output); // ends the buffering of output, which would bypass the CPU
            }
            busy.insert(name.clone(), self.capacities.cpus[&node].busy_ns.values().sum::<u64>().into());
        }
        Ok(busy.into())
    }

    /// Returns the result of the command `traffic` for the seconds before `end_second`.
    pub(super) fn report_traffic(&self, end_second: u64) -> Value {
        let busy_ns = |(node, cpu): (&usize, &Cpu)| {
            let by_second = cpu.busy_ns.range(..end_second).map(|(second, ns)| (second.to_string(), json!(ns)));
            (self.world.nodes[*node].name.clone(), json_object(by_second))
        };
        let assumed = |(node, names): (&usize, &BTreeSet<&str>)| (self.world.nodes[*node].name.clone(), json!(names));
        json!({
            "assumed": json_object(self.capacities.assumed.iter().map(assumed)),
            "origin_ns": self.config.epoch_s * SECOND,
            "dependencies": self.world.describe_traffic(end_second),
            "busy_ns": json_object(self.capacities.cpus.iter().map(busy_ns)),
        })
    }
}
