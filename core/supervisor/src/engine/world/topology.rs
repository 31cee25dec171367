//! The nodes of the network, and the routes between them.
//!
//! A node has one address on all of its networks, and reaches the nodes with which it has a network in common. Nodes
//! may share a network namespace. They then have the same address and ports, but each has its own links, so that a
//! fault affects only the sockets of the nodes that it names.
use super::World;
use super::address::{Address, is_loopback};
use super::links::Link;
use super::moves::Whereabouts;
use super::ports::Protocol;
use crate::config;
use crate::engine::collections::VecMap;
use libc::{EHOSTUNREACH, ENETUNREACH, ETIMEDOUT};
use std::rc::Rc;

/// Host names in lower case, with the nodes to which each refers.
pub(super) type Names = VecMap<String, Vec<usize>>;

#[derive(Default)]
pub struct Node {
    pub name: String,
    pub ip: u32,
    pub paused: bool,
    /// Whether the node has lost power. A node without power sends nothing, not even a connection refusal.
    pub is_off: bool,
    /// Whether the node is a container whose PID 1 has exited.
    pub has_stopped: bool,
    /// Whether a program of the node was seen to keep child processes besides the server itself.
    pub has_workers: bool,
    /// The node that owns this node's network namespace, which is usually the node itself.
    pub namespace: usize,
    /// Whether the node runs an image, and therefore sees the network as a Docker container does.
    pub(super) is_container: bool,
    /// The node's networks, or `None` if the node is on every network.
    networks: Option<Vec<String>>,
    /// The node's own host names, of which the first is the canonical one.
    pub(super) own_names: Vec<String>,
    /// The names that the name server resolves for this node.
    pub(super) names: Rc<Names>,
    pub(super) extra_hosts: Vec<(String, String)>,
    /// The published ports that the node's test commands see, each with the node behind it.
    pub(super) forwards: Vec<(usize, config::Forward)>,
    pub(super) is_harness: bool,
    pub(super) whereabouts: Whereabouts,
}

impl Node {
    /// Creates the zygote's node, followed by the configured nodes.
    pub fn all(nodes: &[config::Node]) -> Result<Vec<Node>, String> {
        let index = |name: &String| {
            let found = nodes.iter().position(|node| node.name == *name);
            found.map(|found| found + 1).ok_or_else(|| format!("network: unknown node {name:?}"))
        };
        let own_names = |node: &config::Node| -> Vec<String> {
            let others = [&node.name].into_iter().chain(&node.aliases).filter(|name| **name != node.hostname);
            [&node.hostname].into_iter().chain(others).cloned().collect()
        };
        let mut every_name = Names::new();
        for (i, node) in nodes.iter().enumerate() {
            for name in own_names(node) {
                every_name.entry(name.to_ascii_lowercase()).or_default().push(i + 1);
            }
        }
        let every_name = Rc::new(every_name);
        let resolve = |(host, nodes): (&String, &Vec<String>)| -> Result<_, String> {
            Ok((host.to_ascii_lowercase(), nodes.iter().map(index).collect::<Result<_, _>>()?))
        };
        let with_publisher = |forward: &config::Forward| index(&forward.node).map(|node| (node, forward.clone()));
        let mut all = vec![Node { name: "zygote".into(), ..Node::default() }];
        for node in nodes {
            let network = &node.network;
            all.push(Node {
                name: node.name.clone(),
                ip: node.address,
                namespace: network.namespace_of.as_ref().map_or(Ok(all.len()), index)?,
                is_container: node.image.is_some(),
                networks: network.networks.clone(),
                own_names: own_names(node),
                names: match &network.names {
                    Some(names) => Rc::new(names.iter().map(resolve).collect::<Result<_, _>>()?),
                    None => every_name.clone(),
                },
                extra_hosts: network.hosts.clone(),
                forwards: node.forwards.iter().map(with_publisher).collect::<Result<_, _>>()?,
                is_harness: node.is_harness,
                ..Node::default()
            });
        }
        Ok(all)
    }

    /// Returns whether the node has a network device besides loopback.
    pub(super) fn is_attached(&self) -> bool {
        self.networks.as_ref().is_none_or(|networks| !networks.is_empty())
    }
    pub(super) fn reaches(&self, other: &Node) -> bool {
        match (&self.networks, &other.networks) {
            _ if self.namespace == other.namespace => true,
            (Some(own), Some(others)) => own.iter().any(|network| others.contains(network)),
            _ => self.is_attached() && other.is_attached(),
        }
    }
}

impl World {
    /// Returns whether `node` is missing from the network of the container `observer`. Docker removes the network device
    /// and the names of a container that has stopped. The harness is refused instead, as at a published port.
    pub(super) fn is_missing_for(&self, observer: usize, node: usize) -> bool {
        let Node { has_stopped, namespace, .. } = self.nodes[node];
        has_stopped && namespace == node && self.nodes[observer].is_container && self.nodes[observer].namespace != node
    }
    /// Returns whether the receiver of `link` is not there to take a packet.
    pub(super) fn is_unreachable(&self, (from, to): Link) -> bool {
        self.nodes[to].is_off || self.is_missing_for(from, to)
    }

    /// Returns the node that owns the network namespace with the address `ip`.
    pub fn node_at(&self, ip: u32) -> Option<usize> {
        self.nodes.iter().find(|node| node.ip == ip).map(|node| node.namespace)
    }

    /// Returns the node that receives what `node` sends to `to`. Traffic within a namespace stays on `node`.
    ///
    /// The error is the one with which a connection attempt ends.
    pub(super) fn route(&self, node: usize, protocol: Protocol, (ip, port): Address) -> Result<usize, i32> {
        let own = &self.nodes[node];
        if is_loopback(ip) {
            return Ok(node);
        }
        if !own.is_attached() {
            return Err(ENETUNREACH);
        }
        match self.node_at(ip).ok_or(EHOSTUNREACH)? {
            other if other == own.namespace => Ok(node),
            // Docker silently drops the packets between its networks.
            other if !own.reaches(&self.nodes[other]) => Err(ETIMEDOUT),
            other => Ok(self.receiver(other, protocol, (ip, port))),
        }
    }

    /// Returns the node that a connection from `node` to a published port reaches, whatever the networks of the two.
    pub(super) fn route_to_published(&self, node: usize, publisher: usize, port: u16) -> usize {
        match &self.nodes[publisher] {
            other if other.namespace == self.nodes[node].namespace => node,
            other => self.receiver(other.namespace, Protocol::Tcp, (other.ip, port)),
        }
    }

    /// Returns the one of the nodes in `namespace` that has bound an address, or else the owner of the namespace.
    fn receiver(&self, namespace: usize, protocol: Protocol, (ip, port): Address) -> usize {
        let sockets = self.ports.owners((namespace, protocol, port), ip, |_| true);
        sockets.first().and_then(|socket| self.find_socket(*socket)).map_or(namespace, |socket| socket.node)
    }
}
