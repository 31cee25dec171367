//! The requests and replies among UDP datagrams.
//!
//! A datagram that arrives from another node is a request, unless it arrives at a client's socket. The node's next
//! datagram to the sender's address is the reply. Peers with fixed ports therefore pay in both directions.
use super::framing::Reply;
use super::{Recipient, Work};
use crate::engine::world::World;
use crate::engine::world::address::Address;
use crate::engine::world::links::Link;

/// The requests from one address to which a node has not replied.
pub(super) struct Unanswered {
    count: usize,
    recipient: Recipient,
}

impl World {
    /// Notes that a datagram from the socket `sender`, whose address is `from`, has arrived at the socket `receiver`.
    pub(in crate::engine::world) fn count_datagram(
        &mut self,
        link: Link,
        sender: usize,
        from: Address,
        receiver: usize,
    ) {
        let Some(receiver) = self.datagrams(receiver).filter(|_| link.0 != link.1) else { return };
        if *receiver.is_client.get_or_insert(false) {
            return;
        }
        self.traffic.counts(link, self.clock.now()).sent += 1;
        // Gossip between peers does not show that a node gets its work from callers.
        if self.datagrams(sender).is_some_and(|sender| sender.is_client == Some(true)) {
            self.traffic.callees.insert(link.1);
        }
        if self.traffic.follows_replies {
            let count = self.traffic.datagrams.get(&(link.1, from)).map_or(0, |unanswered| unanswered.count) + 1;
            let recipient = Recipient { link, socket: sender };
            self.traffic.datagrams.insert((link.1, from), Unanswered { count, recipient });
        }
    }

    /// Returns the work that a datagram from `node` completes. Its request no longer awaits a reply.
    pub fn examine_datagram(&mut self, node: usize, to: Address, bytes: &[u8]) -> Work {
        let Some(Unanswered { count, recipient }) = self.traffic.datagrams.remove(&(node, to)) else {
            return Work::default();
        };
        if count > 1 {
            self.traffic.datagrams.insert((node, to), Unanswered { count: count - 1, recipient });
        }
        let reply = self.traffic.rejections_of(node).judge(bytes, Reply::Answer);
        Work { replies: vec![reply], assumption: Some("datagrams"), recipient: Some(recipient) }
    }
}
