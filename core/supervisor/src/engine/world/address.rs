//! IP addresses. Each node has one IPv4 address. The only IPv6 addresses are the loopback and wildcard addresses.
//! Internally, two addresses in 127.0.0.0/8 stand for those two IPv6 addresses.
use std::net::Ipv6Addr;

/// An IPv4 address and a port.
pub type Address = (u32, u16);

#[derive(Debug, Clone, PartialEq)]
pub enum SocketAddress {
    /// An IP address and port. The flag is `true` if the address is encoded as IPv6.
    Inet(Address, bool),
    Netlink(u32),
    /// A path, or an abstract name that includes its leading null byte. An unnamed socket has an empty name.
    Unix(Vec<u8>),
}

const WILDCARD: u32 = 0;
pub const WILDCARD_V6: u32 = 0x7fff_fffd;
pub const LOOPBACK: u32 = 0x7f00_0001;
pub const LOOPBACK_V6: u32 = 0x7fff_fffe;

/// The socket options that affect binding and address matching.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub struct Addressing {
    /// Whether the socket rejects IPv4 traffic (`IPV6_V6ONLY`).
    pub only_v6: bool,
    /// Whether other sockets may bind the same port (`SO_REUSEPORT`).
    pub shares_port: bool,
    /// Whether `SO_REUSEADDR` is set. Other sockets may then bind the same port, until this socket listens.
    pub reuses_address: bool,
}

pub fn is_loopback(ip: u32) -> bool {
    ip >> 24 == 127
}
pub fn is_wildcard(ip: u32) -> bool {
    ip == WILDCARD || ip == WILDCARD_V6
}
pub fn wildcard_like(ip: u32) -> u32 {
    if ip == WILDCARD_V6 || ip == LOOPBACK_V6 { WILDCARD_V6 } else { WILDCARD }
}
/// Returns the effective destination for `ip`. Traffic to a wildcard address goes to loopback.
pub fn target(ip: u32) -> u32 {
    match ip {
        WILDCARD => LOOPBACK,
        WILDCARD_V6 => LOOPBACK_V6,
        ip => ip,
    }
}
/// Returns the source address that a node with address `own` uses to reach `to`.
pub fn source(to: u32, own: u32) -> u32 {
    match target(to) {
        LOOPBACK_V6 => LOOPBACK_V6,
        to if is_loopback(to) => LOOPBACK,
        _ => own,
    }
}
/// Returns the addresses on which a socket that is bound to `ip` receives traffic.
pub fn accepted_addresses(ip: u32, addressing: Addressing) -> Vec<u32> {
    if ip == WILDCARD_V6 && !addressing.only_v6 { vec![WILDCARD_V6, WILDCARD] } else { vec![ip] }
}

/// Converts an IPv6 address to the internal form. Returns `None` if no node can have that address.
pub fn from_v6(bytes: [u8; 16]) -> Option<u32> {
    let ip = Ipv6Addr::from(bytes);
    match ip {
        Ipv6Addr::UNSPECIFIED => Some(WILDCARD_V6),
        Ipv6Addr::LOCALHOST => Some(LOOPBACK_V6),
        ip => ip.to_ipv4_mapped().map(u32::from),
    }
}
pub fn to_v6(ip: u32) -> [u8; 16] {
    match ip {
        WILDCARD | WILDCARD_V6 => Ipv6Addr::UNSPECIFIED.octets(),
        LOOPBACK_V6 => Ipv6Addr::LOCALHOST.octets(),
        ip => std::net::Ipv4Addr::from(ip).to_ipv6_mapped().octets(),
    }
}
