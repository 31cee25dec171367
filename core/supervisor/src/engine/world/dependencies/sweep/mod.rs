//! Faults that are aimed at requests by their kind: a sweep of all kinds, or a single hit.
//!
//! The harness places orders, and the supervisor decides by itself as each request passes. The harness learns of each
//! hit at once, and records it as a fault. While there is no order, only the prepared statements are noted.
mod choice;
mod commands;
mod eager;
mod hits;
mod kinds;
mod offers;
mod orders;
mod rare;
mod words;

use super::{Flow, Side};
use crate::engine::collections::{VecMap, VecSet};
use crate::engine::world::World;
use crate::engine::world::links::Link;
use choice::Group;
use hits::{Choice, Hit};
use kinds::Kinds;
use orders::Order;

/// The number of requests with which a connection opens: handshakes, authentication and settings.
const OPENING_REQUESTS: u64 = 5;
/// A dependency keeps its connections if one has carried this many requests. On any other, no request is a handshake.
const POOLED_REQUESTS: u64 = 20;
/// The number of words of the previous request that complete a name of one word, such as `COMMIT`.
const CONTEXT_WORDS: usize = 4;
/// The number of bytes of a write that are kept, in order to find a text that continues in the next write.
const TAIL_BYTES: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Behaviour {
    LoseRequest,
    LoseReply,
    HoldRequest,
    HoldReply,
    StallThread,
    /// One side is paused as the reply is sent, so that the harness can act on it at this very moment.
    Halt(NodeAction, Side),
}

/// What the harness does to a node that a sweep has halted. The supervisor only counts each separately.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeAction {
    Kill,
    Stop,
    Pause,
    Isolate,
}

const BEHAVIOURS: [(&str, Behaviour); 13] = [
    ("lose-request", Behaviour::LoseRequest),
    ("lose-reply", Behaviour::LoseReply),
    ("hold-request", Behaviour::HoldRequest),
    ("hold-reply", Behaviour::HoldReply),
    ("stall-thread", Behaviour::StallThread),
    ("kill-caller", Behaviour::Halt(NodeAction::Kill, Side::Client)),
    ("kill-callee", Behaviour::Halt(NodeAction::Kill, Side::Server)),
    ("stop-caller", Behaviour::Halt(NodeAction::Stop, Side::Client)),
    ("stop-callee", Behaviour::Halt(NodeAction::Stop, Side::Server)),
    ("pause-caller", Behaviour::Halt(NodeAction::Pause, Side::Client)),
    ("pause-callee", Behaviour::Halt(NodeAction::Pause, Side::Server)),
    ("isolate-caller", Behaviour::Halt(NodeAction::Isolate, Side::Client)),
    ("isolate-callee", Behaviour::Halt(NodeAction::Isolate, Side::Server)),
];

impl Behaviour {
    fn name(self) -> &'static str {
        BEHAVIOURS.iter().find(|(_, behaviour)| *behaviour == self).map_or("", |(name, _)| name)
    }
    fn named(name: &str) -> Result<Self, String> {
        let found = BEHAVIOURS.iter().find(|(known, _)| *known == name);
        found.map(|(_, behaviour)| *behaviour).ok_or_else(|| format!("unknown behaviour {name:?}"))
    }
    fn halts(self) -> bool {
        matches!(self, Self::Halt(..))
    }
    fn needs_reply(self) -> bool {
        self.halts() || matches!(self, Self::LoseReply | Self::HoldReply)
    }
    /// Returns the node that is stalled or halted.
    fn victim(self, (caller, callee): Link) -> Option<usize> {
        match self {
            Self::StallThread | Self::Halt(_, Side::Client) => Some(caller),
            Self::Halt(_, Side::Server) => Some(callee),
            _ => None,
        }
    }
}

/// What a caller's socket remembers about its requests.
#[derive(Default)]
pub struct Conversation {
    statements: words::Statements,
    requests: u64,
    /// The latest request, if an order was in place when it was written.
    latest: Option<Request>,
}

struct Request {
    kind: usize,
    /// The request's own words, without those of the previous request.
    words: Vec<String>,
    /// All words of the name. The kind's name has fewer if there was no room for them.
    full_name: String,
    /// The text from which the words were taken.
    text: Vec<u8>,
    /// The end of the request's previous write.
    tail: Vec<u8>,
}

/// One write of a request.
struct Write<'a> {
    flow: Flow,
    server: usize,
    bytes: &'a [u8],
    is_first: bool,
    is_of_command: bool,
    group: Group,
}

#[derive(Default)]
pub(super) struct Sweep {
    roles: VecMap<usize, String>,
    secrets: Vec<Vec<u8>>,
    kinds: Kinds,
    /// The dependencies that keep their connections.
    pooled: VecSet<Link>,
    /// For each dependency, the longest time for which a caller has waited for a held request without giving up.
    endured: VecMap<kinds::Roles, u64>,
    orders: Vec<Order>,
    /// The choices that wait for a reply, or for their thread's next wait.
    waiting: Vec<Choice>,
    /// The hits that the harness has not released, by their position among all hits.
    hits: VecMap<u64, Hit>,
    begun: u64,
    has_news: bool,
    resumed: Vec<i32>,
}

impl World {
    fn conversation(&mut self, flow: Flow) -> Option<&mut Conversation> {
        self.stream(flow.client).map(|stream| &mut stream.tcp.turn.conversation)
    }

    /// Notes a write from the socket `from` to the socket `to`. `is_first` is true if the write begins a message.
    pub(super) fn sweep_write(&mut self, flow: Flow, [from, to]: [usize; 2], bytes: &[u8], is_first: bool) {
        let has_orders = !self.dependencies.sweep.orders.is_empty();
        let Some(conversation) = self.conversation(flow) else { return };
        if from != flow.client {
            if let Some(kind) = conversation.latest.as_ref().map(|request| request.kind) {
                self.dependencies.sweep.kinds.all[kind].is_answered = true;
                self.hit_reply(from, bytes.len());
            }
            return;
        }
        conversation.statements.learn(bytes);
        conversation.requests += u64::from(is_first);
        let (position, previous) = (conversation.requests, conversation.latest.take());
        if position == POOLED_REQUESTS {
            self.dependencies.sweep.pooled.insert(flow.link);
        }
        let request = match previous {
            _ if !has_orders => None,
            previous if is_first => self.name_request(flow, bytes, previous),
            continued => continued,
        };
        let Some(mut request) = request else { return };
        let sweep = &self.dependencies.sweep;
        let group = if position <= OPENING_REQUESTS && sweep.pooled.contains(&flow.link) {
            Group::Opening
        } else if sweep.kinds.is_rare(request.kind) {
            Group::Rare
        } else {
            Group::Common
        };
        let is_of_command = self.dependencies.calls.is_command;
        self.offer(&Write { flow, server: to, bytes, is_first, is_of_command, group }, &request);
        request.tail = bytes[bytes.len().saturating_sub(TAIL_BYTES)..].to_vec();
        if let Some(conversation) = self.conversation(flow) {
            conversation.latest = Some(request);
        }
    }

    fn name_request(&mut self, flow: Flow, bytes: &[u8], previous: Option<Request>) -> Option<Request> {
        let text = if words::is_opaque(bytes) { vec![] } else { self.conversation(flow)?.statements.text_of(bytes) };
        let sweep = &mut self.dependencies.sweep;
        let words = words::words_of(&text, &sweep.secrets);
        let mut name = words.clone();
        if let Some(previous) = previous.filter(|previous| words.len() == 1 && previous.words.len() > 1) {
            name.push("after".into());
            name.extend(previous.words.into_iter().take(CONTEXT_WORDS));
        }
        let role = |node: usize| sweep.roles.get(&node).unwrap_or(&self.nodes[node].name).clone();
        let kind = sweep.kinds.count((role(flow.link.0), role(flow.link.1)), &name, bytes.len());
        Some(Request { kind, words, full_name: name.join(" "), text, tail: vec![] })
    }
}
