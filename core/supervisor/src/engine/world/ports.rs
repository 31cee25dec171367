//! The table of bound ports and Unix socket names in each network namespace.
use super::World;
use super::address::{Address, Addressing, accepted_addresses, is_wildcard, wildcard_like};
use super::stream::{Stage, Stream};
use crate::engine::collections::VecMap;
use std::collections::BTreeMap;
use std::fs::File;

const EPHEMERAL: std::ops::Range<u16> = 32768..61000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Protocol {
    Tcp,
    Udp,
}

/// A network namespace, a protocol and a port number.
type Place = (usize, Protocol, u16);

/// The identity of a bound Unix socket.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnixName {
    /// The device and inode of the socket's file. Every node that sees the file can reach the socket.
    File(u64, u64),
    /// The network namespace, type and name of a socket that has no file.
    Abstract(usize, i32, Vec<u8>),
}

struct Owner {
    ip: u32,
    socket: usize,
    addressing: Addressing,
    is_listening: bool,
}

impl Owner {
    /// Returns whether this bound socket prevents the socket `new` from binding the same port.
    fn excludes(&self, new: &Owner) -> bool {
        let (a, b) = (self.ip, new.ip);
        let overlaps = a == b || (is_wildcard(a) || is_wildcard(b)) && wildcard_like(a) == wildcard_like(b);
        let shares = self.addressing.shares_port && new.addressing.shares_port;
        let reuses = self.addressing.reuses_address && new.addressing.reuses_address && !self.is_listening;
        overlaps && self.socket != new.socket && !shares && !reuses
    }
}

#[derive(Default)]
pub struct Ports {
    taken: BTreeMap<Place, Vec<Owner>>,
    /// The port of each bound socket.
    places: BTreeMap<usize, Place>,
    /// The most recently allocated ephemeral port, by node, protocol and a flag. The flag is `true` for ports that
    /// carry traffic to another node.
    last: VecMap<(usize, Protocol, bool), u16>,
    /// The bound Unix sockets. Each socket's file stays open, so that its inode is not reused.
    names: BTreeMap<UnixName, (usize, Option<File>)>,
}

impl Ports {
    /// Binds `socket` to a port. Returns `false` if the address is in use.
    pub fn take(&mut self, place: Place, ip: u32, socket: usize, addressing: Addressing) -> bool {
        let owners = self.taken.entry(place).or_default();
        let owner = |ip| Owner { ip, socket, addressing, is_listening: false };
        let new: Vec<Owner> = accepted_addresses(ip, addressing).into_iter().map(owner).collect();
        if owners.iter().any(|old| new.iter().any(|new| old.excludes(new))) {
            return false;
        }
        owners.extend(new);
        self.places.insert(socket, place);
        true
    }
    /// Marks `socket` as listening or not listening. Returns `false` if another socket already listens on its address.
    pub fn set_listening(&mut self, socket: usize, is_listening: bool) -> bool {
        let Some(owners) = self.places.get(&socket).and_then(|place| self.taken.get_mut(place)) else { return true };
        let is_excluded = |own: &Owner| owners.iter().any(|other| other.is_listening && other.excludes(own));
        if is_listening && owners.iter().any(|owner| owner.socket == socket && is_excluded(owner)) {
            return false;
        }
        owners.iter_mut().filter(|owner| owner.socket == socket).for_each(|owner| owner.is_listening = is_listening);
        true
    }
    /// Returns the next unused ephemeral port. Traffic to other nodes gets even ports, and all other traffic gets odd
    /// ports.
    ///
    /// As a result, sockets that are used within a node do not change which ports the other nodes see.
    pub fn choose(&mut self, node: usize, protocol: Protocol, is_for_other_node: bool) -> u16 {
        let first = EPHEMERAL.start + u16::from(!is_for_other_node);
        let last = self.last.entry((node, protocol, is_for_other_node)).or_insert(first - 2);
        for _ in EPHEMERAL.step_by(2) {
            *last = if *last + 2 >= EPHEMERAL.end { first } else { *last + 2 };
            if !self.taken.contains_key(&(node, protocol, *last)) {
                break;
            }
        }
        *last
    }
    /// Returns the sockets that receive traffic for `ip`, ignoring any that `accepts` rejects. Sockets that are bound
    /// to exactly `ip` take precedence over sockets that are bound to the wildcard address.
    pub fn owners(&self, place: Place, ip: u32, accepts: impl Fn(usize) -> bool) -> Vec<usize> {
        let owners = self.taken.get(&place).map_or(&[][..], Vec::as_slice);
        let of = |ip| -> Vec<usize> {
            owners.iter().filter(|owner| owner.ip == ip && accepts(owner.socket)).map(|owner| owner.socket).collect()
        };
        Some(of(ip)).filter(|exact| !exact.is_empty()).unwrap_or_else(|| of(wildcard_like(ip)))
    }
    pub fn name(&mut self, name: UnixName, socket: usize, file: Option<File>) {
        self.names.insert(name, (socket, file));
    }
    pub fn named(&self, name: UnixName) -> Option<usize> {
        self.names.get(&name).map(|(socket, _)| *socket)
    }
    pub fn remove(&mut self, socket: usize) {
        self.names.retain(|_, (named, _)| *named != socket);
        let Some(place) = self.places.remove(&socket) else { return };
        let owners = self.taken.entry(place).or_default();
        owners.retain(|owner| owner.socket != socket);
        if owners.is_empty() {
            self.taken.remove(&place);
        }
    }
}

impl World {
    /// Returns whether a TCP connection keeps `socket` from binding an address in a network namespace.
    ///
    /// A connection that was accepted, or that got its port from `connect`, has no entry in the table of bound ports.
    pub fn is_port_of_connection(&self, namespace: usize, (ip, port): Address, socket: usize) -> bool {
        let Some(addressing) = self.find_socket(socket).map(|socket| socket.addressing()) else { return false };
        let owner = |ip, socket, addressing| Owner { ip, socket, addressing, is_listening: false };
        let excludes = |other: usize, stream: &Stream| {
            let old = owner(stream.socket.local.0, other, stream.socket.addressing());
            accepted_addresses(ip, addressing).into_iter().any(|ip| old.excludes(&owner(ip, socket, addressing)))
        };
        let has_port = |stream: &&Stream| {
            let is_open = matches!(stream.stage, Stage::Connecting | Stage::Connected) && !stream.tcp.is_aborted;
            is_open && stream.socket.local.1 == port && self.nodes[stream.socket.node].namespace == namespace
        };
        (0..self.objects.len())
            .any(|other| self.find_stream(other).filter(has_port).is_some_and(|it| excludes(other, it)))
    }

    /// Returns an ephemeral port for traffic from `node` to the address `to`.
    pub(super) fn choose_port(&mut self, node: usize, protocol: Protocol, to: u32) -> u16 {
        let namespace = self.nodes[node].namespace;
        let is_for_other_node = self.node_at(to).is_some_and(|other| other != namespace);
        self.ports.choose(namespace, protocol, is_for_other_node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exact_address_takes_precedence_over_the_wildcard() {
        let mut ports = Ports::default();
        let (place, usual) = ((1, Protocol::Tcp, 80), Addressing::default());
        assert!(ports.take(place, 5, 10, usual));
        assert!(!ports.take(place, 0, 11, usual));
        assert!(ports.take(place, 6, 12, usual));
        assert_eq!(ports.owners(place, 6, |_| true), [12]);
        assert!(ports.owners(place, 7, |_| true).is_empty());
        ports.remove(10);
        ports.remove(12);
        assert!(ports.take(place, 0, 13, usual));
        assert_eq!(ports.owners(place, 7, |_| true), [13]);
    }
}
