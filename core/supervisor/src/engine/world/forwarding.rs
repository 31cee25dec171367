//! The loopback addresses through which commands reach other nodes: published ports, and the harness's endpoint.
use super::World;
use super::address::{Address, LOOPBACK, LOOPBACK_V6, is_loopback, wildcard_like};
use super::links::Link;
use super::ports::Protocol;
use super::stream::{Stage, Stream};
use std::net::IpAddr;

/// The address at which the commands of every node reach the harness, if the harness listens there: 127.0.0.253:80.
pub const ENDPOINT: Address = (0x7f00_00fd, 80);

/// Returns whether a port that is published on the host address `published` receives connections to `ip`.
fn receives(published: Option<IpAddr>, ip: u32) -> bool {
    match published {
        None => true,
        Some(IpAddr::V4(only)) if only.is_unspecified() => ip != LOOPBACK_V6,
        Some(IpAddr::V4(only)) => ip == u32::from(only),
        Some(IpAddr::V6(_)) => ip == LOOPBACK_V6,
    }
}

/// Returns whether a stream is either end of a connection to the harness's endpoint.
pub(super) fn is_at_endpoint(stream: &Stream) -> bool {
    stream.tcp.calls_harness || stream.socket.local == ENDPOINT
}

impl World {
    fn has_listener(&self, node: usize, (ip, port): Address) -> bool {
        let listens = |owner| self.find_stream(owner).is_some_and(|stream| stream.stage == Stage::Listening);
        !self.ports.owners((self.nodes[node].namespace, Protocol::Tcp, port), ip, listens).is_empty()
    }

    /// Returns the node and the port behind `to`, if `node` sees a published port there.
    ///
    /// A port on which the node itself listens is not forwarded in either family, because clients try both addresses of
    /// `localhost`.
    pub(super) fn published_at(&self, node: usize, (ip, port): Address) -> Option<(usize, u16)> {
        let (publisher, forward) = self.nodes[node].forwards.iter().find(|(_, forward)| {
            is_loopback(ip) && (forward.first..=forward.last).contains(&port) && receives(forward.address, ip)
        })?;
        let own = [ip, wildcard_like(ip), LOOPBACK, LOOPBACK_V6];
        let is_taken = own.into_iter().any(|own| self.has_listener(node, (own, port)));
        (!is_taken).then_some((*publisher, forward.target + (port - forward.first)))
    }

    /// Returns whether a connection that the current system call opens to `to` leads to the harness.
    pub(super) fn leads_to_harness(&self, to: Address) -> bool {
        to == ENDPOINT && self.is_in_command() && self.harness().is_some_and(|node| self.has_listener(node, to))
    }
    pub(super) fn harness(&self) -> Option<usize> {
        self.nodes.iter().position(|node| node.is_harness)
    }

    /// Returns whether the receiver of `link` is not there to take a packet of `socket`. The published port of a
    /// container that has stopped refuses connections.
    pub(super) fn is_unreachable_for(&self, link: Link, socket: Option<usize>) -> bool {
        let is_forwarded =
            || socket.and_then(|socket| self.find_stream(socket)).is_some_and(|stream| stream.tcp.dialed.is_some());
        self.is_unreachable(link) && (self.nodes[link.1].is_off || !is_forwarded())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_address_of_a_published_port_selects_loopback_addresses() {
        let reached =
            |address: &str| [LOOPBACK, LOOPBACK + 1, LOOPBACK_V6].map(|ip| receives(address.parse().ok(), ip));
        assert_eq!(reached(""), [true, true, true]);
        assert_eq!(reached("0.0.0.0"), [true, true, false]);
        assert_eq!(reached("127.0.0.2"), [false, true, false]);
        assert_eq!(reached("::1"), [false, false, true]);
    }
}
