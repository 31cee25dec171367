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

use super::clock::{MILLISECOND, SECOND};
use super::schedule::Pause;
use super::syscalls::Caller;
use super::world::event_queue::Event;
use super::world::traffic::framing::{Reply, BYTES_MAX};
use super::Engine;
use cpu::{Cpu, Job};
use serde_json::{json, Map, Value};
use std::collections::BTreeMap;

/// The work of a rejection, in answers. It is not free, so that enough retries can still exhaust a server.
const REJECTION_WORK: f64 = 0.05;
/// The interval at which the CPU of a paused node is checked. Many faults can pause and resume a node.
const PAUSE_CHECK: u64 = 10 * MILLISECOND;
/// The report covers only this many seconds, so that a simulation of days has a small one.
pub(super) const REPORTED_SECONDS: u64 = 300;

#[derive(Default)]
pub struct Capacities {
    cpus: BTreeMap<usize, Cpu>,
    /// The time of each CPU's next event. Events for any other time are stale.
    next_event: BTreeMap<usize, u64>,
    /// The replies of each thread that waits for a CPU, or has just had its turn.
    charged: BTreeMap<i32, Vec<Reply>>,
}

impl Capacities {
    pub fn limits(&self, node: usize) -> bool {
        self.cpus.get(&node).is_some_and(|cpu| cpu.answer_ns > 0.0)
    }
}

impl Engine {
    /// Suspends a thread until its node has done the work for a write. Returns whether it did so.
    pub(super) fn waits_for_cpu(&mut self, c: Caller, object: usize, buffers: &[(u64, usize)]) -> bool {
        if let Some(replies) = self.capacities.charged.remove(&c.tid) {
            self.world.count_replies(object, &replies);
            return false;
        }
        // `sendmmsg` cannot be resumed after its first message.
        if !self.world.may_be_work(c.node, object) || self.threads[&c.tid].has_waited || c.number == libc::SYS_sendmmsg
        {
            return false;
        }
        let write = self.gather(c, buffers, 0, BYTES_MAX).unwrap_or_default();
        let replies = if write.is_empty() { vec![] } else { self.world.take_work(c.node, object, &write) };
        if replies.is_empty() || !self.capacities.limits(c.node) {
            self.world.count_replies(object, &replies);
            return false;
        }
        let work = replies.iter().map(|reply| if *reply == Reply::Answer { 1.0 } else { REJECTION_WORK }).sum();
        let job = Job { tid: c.tid, work };
        self.schedule.pause(Pause::Working(c.tid), c.tid);
        // Rejections go first, as Linux prefers a thread that needs little CPU time.
        match replies.contains(&Reply::Answer) {
            true => self.change_cpu(c.node, |cpu| cpu.jobs.push_back(job)),
            false => self.change_cpu(c.node, |cpu| cpu.jobs.push_front(job)),
        }
        self.capacities.charged.insert(c.tid, replies);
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
            let by_second: BTreeMap<_, _> = cpu.busy_ns.range(..end_second).collect();
            (self.world.nodes[*node].name.clone(), json!(by_second))
        };
        json!({
            "origin_ns": self.config.epoch_s * SECOND,
            "dependencies": self.world.describe_traffic(end_second),
            "busy_ns": self.capacities.cpus.iter().map(busy_ns).collect::<Map<_, _>>(),
        })
    }
}
