//! Moves of nodes to other addresses, as when a container or a pod is created anew.
//!
//! The other nodes must look a name up again. The harness and the commands stand for users outside the system, who reach
//! it through published ports, so a former address still leads them to its node.
use super::World;
use super::address::Address;
use crate::engine::collections::VecSet;
use serde_json::{Value, json};

/// How the programs of other nodes have found a node, and where it was.
#[derive(Default)]
pub struct Whereabouts {
    former_ips: Vec<u32>,
    looked_up_by: VecSet<usize>,
    called_by: VecSet<usize>,
}

impl World {
    fn is_outsider(&self, node: usize) -> bool {
        self.nodes[node].is_harness || self.is_in_command()
    }

    pub(super) fn note_lookup(&mut self, node: usize, named: usize) {
        if node != named && !self.is_outsider(node) {
            self.nodes[named].whereabouts.looked_up_by.insert(node);
        }
    }
    pub(super) fn note_call(&mut self, node: usize, callee: usize) {
        if node != callee && !self.is_outsider(node) {
            self.nodes[callee].whereabouts.called_by.insert(node);
        }
    }

    /// Returns the node and the port that an outsider on `node` reaches at a former address.
    pub(super) fn moved_from(&self, node: usize, (ip, port): Address) -> Option<(usize, u16)> {
        let moved = self.nodes.iter().position(|other| other.whereabouts.former_ips.contains(&ip))?;
        self.is_outsider(node).then_some((moved, port))
    }

    /// Handles the command `callers`.
    pub fn report_callers(&self, node: usize) -> Value {
        let Whereabouts { looked_up_by, called_by, .. } = &self.nodes[node].whereabouts;
        let name = |other: &usize| self.nodes[*other].name.as_str();
        let by_name: Value = looked_up_by.iter().map(name).collect();
        let by_address: Value = called_by.iter().filter(|caller| !looked_up_by.contains(caller)).map(name).collect();
        json!({"by_name": by_name, "by_address": by_address})
    }

    /// Handles the command `move`.
    pub fn move_node(&mut self, node: usize, address: &Value) -> Result<Value, String> {
        let ip: Option<std::net::Ipv4Addr> = address.as_str().and_then(|address| address.parse().ok());
        let ip =
            ip.map(u32::from).filter(|ip| self.node_at(*ip).is_none()).ok_or("address: expected a free address")?;
        let node = &mut self.nodes[node];
        node.whereabouts.former_ips.push(std::mem::replace(&mut node.ip, ip));
        Ok(std::net::Ipv4Addr::from(node.ip).to_string().into())
    }
}
