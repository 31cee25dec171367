//! Counts the requests on each dependency over time, and finds the replies for which a node pays (`engine::capacity`).
//!
//! Counting changes no run. Requests are always counted, but replies only after `follow_replies`.
mod connections;
mod datagrams;
pub mod framing;

pub use connections::Conversation;

use super::World;
use super::address::Address;
use super::links::Link;
use crate::engine::clock::{SECOND, START};
use crate::engine::collections::{VecMap, json_object};
use framing::{Rejections, Reply};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// What a node must have done before it can make a write.
#[derive(Default)]
pub struct Work {
    pub replies: Vec<Reply>,
    /// The name of the assumption by which the replies were found, if any.
    pub assumption: Option<&'static str>,
    recipient: Option<Recipient>,
}

/// A caller on another node.
#[derive(Clone, Copy)]
struct Recipient {
    link: Link,
    socket: usize,
}

#[derive(Default)]
struct Counts {
    sent: usize,
    answered: usize,
    /// The answers whose caller had already closed the connection.
    late: usize,
    rejected: usize,
}

#[derive(Default)]
pub struct Traffic {
    follows_replies: bool,
    /// The counts of each caller and callee, by the second of the simulation.
    counts: VecMap<Link, VecMap<u64, Counts>>,
    /// The nodes to which another node has sent a request.
    callees: BTreeSet<usize>,
    /// The requests over UDP, by the node that got them and the address that sent them.
    datagrams: BTreeMap<(usize, Address), datagrams::Unanswered>,
    pub rejections: VecMap<usize, Rejections>,
}

pub fn second_of(time: u64) -> u64 {
    (time - START) / SECOND
}

impl Traffic {
    pub fn follow_replies(&mut self) {
        self.follows_replies = true;
    }
    fn rejections_of(&self, node: usize) -> &Rejections {
        static NONE: Rejections = Rejections(vec![]);
        self.rejections.get(&node).unwrap_or(&NONE)
    }
    fn counts(&mut self, link: Link, now: u64) -> &mut Counts {
        self.counts.entry(link).or_default().entry(second_of(now)).or_default()
    }
}

impl World {
    /// Returns whether a write to a pipe or a stream may be work. This avoids reading all other writes twice.
    pub fn may_be_work(&self, node: usize, object: usize) -> bool {
        self.traffic.follows_replies
            && (self.is_maelstrom_output(node, object)
                || self.find_stream(object).is_some_and(|stream| self.carries_work(stream)))
    }

    /// Returns the work that a write completes. The requests that it replies to no longer await a reply.
    pub fn examine_write(&mut self, node: usize, object: usize, write: &[u8]) -> Work {
        if !self.is_maelstrom_output(node, object) {
            return self.examine_stream(object, write);
        }
        let replies = framing::maelstrom::replies(self.unfinished_line(node).unwrap_or_default(), write);
        Work { replies, ..Work::default() }
    }

    /// Counts replies at the time when they are sent.
    pub fn count_replies(&mut self, work: &Work) {
        let Some(recipient) = work.recipient.filter(|_| self.traffic.follows_replies) else { return };
        let is_late = self.find(recipient.socket).is_none();
        let answers = work.replies.iter().filter(|reply| **reply != Reply::Rejection).count();
        let counts = self.traffic.counts(recipient.link, self.clock.now());
        counts.answered += answers;
        counts.late += if is_late { answers } else { 0 };
        counts.rejected += work.replies.len() - answers;
    }

    /// Returns the counts of each dependency, for each second before `end_second` in which it was used.
    pub fn describe_traffic(&self, end_second: u64) -> Value {
        let describe = |((caller, callee), by_second): (&Link, &VecMap<u64, Counts>)| {
            let column = |count: fn(&Counts) -> usize| -> Value {
                let counted = by_second.iter().filter(|(second, counts)| **second < end_second && count(counts) > 0);
                json_object(counted.map(|(second, counts)| (second.to_string(), count(counts).into())))
            };
            json!({
                "caller": self.nodes[*caller].name,
                "callee": self.nodes[*callee].name,
                "sent": column(|counts| counts.sent),
                "answered": column(|counts| counts.answered),
                "late": column(|counts| counts.late),
                "rejected": column(|counts| counts.rejected),
            })
        };
        self.traffic.counts.iter().map(describe).collect()
    }
}
