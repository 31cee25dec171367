//! The network interfaces and routes of a node. A node has loopback, and one Ethernet interface to the other nodes.
use super::World;
use super::address::{LOOPBACK, to_v6};
use libc::*;

pub struct Interface {
    pub index: i32,
    pub name: &'static str,
    pub ip: u32,
    /// The length of the network prefix in bits.
    pub prefix: u8,
    pub hardware: [u8; 6],
    pub hardware_type: u16,
    pub flags: i32,
    pub packet_max: u32,
}

impl Interface {
    pub fn mask(&self) -> u32 {
        u32::MAX << (32 - self.prefix)
    }
}

/// A route through the Ethernet interface. `gateway` is 0 for the local subnet.
pub(super) struct Route {
    pub to: u32,
    pub prefix: u8,
    pub gateway: u32,
}

impl Route {
    pub fn mask(&self) -> u32 {
        u32::MAX.checked_shl(32 - u32::from(self.prefix)).unwrap_or(0)
    }
}

fn interfaces(ip: u32) -> [Interface; 2] {
    let [a, b, c, d] = ip.to_be_bytes();
    let up = IFF_UP | IFF_RUNNING;
    [
        Interface {
            index: 1,
            name: "lo",
            ip: LOOPBACK,
            prefix: 8,
            hardware: [0; 6],
            hardware_type: ARPHRD_LOOPBACK,
            flags: up | IFF_LOOPBACK,
            packet_max: 65536,
        },
        Interface {
            index: 2,
            name: "eth0",
            ip,
            prefix: 16,
            hardware: [2, 0, a, b, c, d],
            hardware_type: ARPHRD_ETHER,
            flags: up | IFF_BROADCAST | IFF_MULTICAST,
            packet_max: 1500,
        },
    ]
}

struct Message(Vec<u8>);

impl Message {
    fn new(kind: u16, sequence: u32, port: u32) -> Self {
        let mut bytes = vec![0; 4];
        bytes.extend(kind.to_le_bytes());
        bytes.extend((NLM_F_MULTI as u16).to_le_bytes());
        bytes.extend(sequence.to_le_bytes());
        bytes.extend(port.to_le_bytes());
        Message(bytes)
    }
    fn with(mut self, bytes: &[u8]) -> Self {
        self.0.extend(bytes);
        self
    }
    fn attribute(mut self, kind: u16, value: &[u8]) -> Self {
        self.0.extend((4 + value.len() as u16).to_le_bytes());
        self.0.extend(kind.to_le_bytes());
        self.0.extend(value);
        self.0.resize(self.0.len().next_multiple_of(4), 0);
        self
    }
    fn end(mut self) -> Vec<u8> {
        let length = (self.0.len() as u32).to_le_bytes();
        self.0[..4].copy_from_slice(&length);
        self.0
    }
}

impl World {
    pub fn interfaces(&self, node: usize) -> Vec<Interface> {
        let node = &self.nodes[node];
        interfaces(node.ip).into_iter().take(1 + usize::from(node.is_attached())).collect()
    }
    /// Returns the default route and the route to the subnet. No node answers at the gateway's address.
    pub(super) fn routes(&self, node: usize) -> Vec<Route> {
        let Some(ethernet) = self.interfaces(node).into_iter().nth(1) else { return vec![] };
        let subnet = ethernet.ip & ethernet.mask();
        vec![
            Route { to: 0, prefix: 0, gateway: subnet | 254 },
            Route { to: subnet, prefix: ethernet.prefix, gateway: 0 },
        ]
    }

    /// Returns the replies to a netlink request that lists the interfaces, addresses or routes of `node`.
    pub(super) fn answer_netlink(&self, node: usize, request: &[u8], port: u32) -> Vec<Vec<u8>> {
        let all = self.interfaces(node);
        let word =
            |at: usize| request.get(at..at + 4).and_then(|word| word.try_into().ok()).map_or(0, u32::from_le_bytes);
        let (kind, sequence, family) = (word(4) as u16, word(8), request.get(16).copied().unwrap_or(0));
        let new = |kind| Message::new(kind, sequence, port);
        let mut list = vec![];
        match kind {
            RTM_GETLINK => {
                for interface in &all {
                    let mut header = vec![0, 0];
                    header.extend(interface.hardware_type.to_le_bytes());
                    header.extend(interface.index.to_le_bytes());
                    header.extend(interface.flags.to_le_bytes());
                    header.extend([0xff; 4]);
                    let message = new(RTM_NEWLINK)
                        .with(&header)
                        .attribute(IFLA_IFNAME, format!("{}\0", interface.name).as_bytes())
                        .attribute(IFLA_MTU, &interface.packet_max.to_le_bytes())
                        .attribute(IFLA_ADDRESS, &interface.hardware);
                    list.extend(message.end());
                }
            }
            RTM_GETADDR => {
                let address = |family: i32, interface: &Interface, prefix: u8, bytes: &[u8]| {
                    let scope = if interface.index == 1 { RT_SCOPE_HOST } else { RT_SCOPE_UNIVERSE };
                    new(RTM_NEWADDR)
                        .with(&[family as u8, prefix, IFA_F_PERMANENT as u8, scope])
                        .with(&interface.index.to_le_bytes())
                        .attribute(IFA_ADDRESS, bytes)
                        .attribute(IFA_LOCAL, bytes)
                        .attribute(IFA_LABEL, format!("{}\0", interface.name).as_bytes())
                        .end()
                };
                if family != AF_INET6 as u8 {
                    list.extend(all.iter().flat_map(|i| address(AF_INET, i, i.prefix, &i.ip.to_be_bytes())));
                }
                if family != AF_INET as u8 {
                    list.extend(address(AF_INET6, &all[0], 128, &to_v6(super::address::LOOPBACK_V6)));
                }
            }
            RTM_GETROUTE if self.nodes[node].is_container && family != AF_INET6 as u8 => {
                for Route { to, prefix, gateway } in self.routes(node) {
                    let (scope, attribute, ip) = match gateway {
                        0 => (RT_SCOPE_LINK, RTA_DST, to),
                        _ => (RT_SCOPE_UNIVERSE, RTA_GATEWAY, gateway),
                    };
                    let message = new(RTM_NEWROUTE)
                        .with(&[
                            AF_INET as u8,
                            prefix,
                            0,
                            0,
                            RT_TABLE_MAIN,
                            RTPROT_BOOT,
                            scope,
                            RTN_UNICAST,
                            0,
                            0,
                            0,
                            0,
                        ])
                        .attribute(attribute, &ip.to_be_bytes())
                        .attribute(RTA_OIF, &all[1].index.to_le_bytes());
                    list.extend(message.end());
                }
            }
            // The lists of neighbors and rules are empty.
            _ => {}
        }
        let end = new(NLMSG_DONE as u16).with(&[0; 4]).end();
        if list.is_empty() { vec![end] } else { vec![list, end] }
    }
}
