//! Name resolution: the hosts file of each node, and a DNS server for the names of the nodes.
//!
//! As in Docker, a container finds the other nodes only through the server, at 127.0.0.11. Any other node also finds
//! them in its hosts file. Lookups of unknown names, and of containers that have stopped, fail immediately.
//!
//! If nodes may move, every node uses the server, and its records expire soon. Runtimes keep a hosts file that seems
//! unchanged, and a correct program may keep a record for as long as it is valid.
use super::World;
use super::address::{Address, LOOPBACK};
use super::dependencies::Lookup;
use std::net::Ipv4Addr;

const PORT: u16 = 53;
/// The address of Docker's embedded DNS server.
const EMBEDDED: u32 = 0x7f00_000b;

const HEADER: usize = 12;
/// The size limit of a response over UDP, unless the query has an EDNS record.
const DATAGRAM_MAX: usize = 512;
/// The size limit of a response to a query with an EDNS record.
const EXTENDED_MAX: usize = 1232;
/// The lifetime of a record in Docker.
const TIME_TO_LIVE_S: u32 = 600;
/// The lifetime if nodes may move. It is the default of CoreDNS for the names of pods.
const SHORT_TIME_TO_LIVE_S: u32 = 5;

// The type and class fields of the two kinds of question that have answers.
const ADDRESS: [u8; 4] = [0, 1, 0, 1];
const POINTER: [u8; 4] = [0, 12, 0, 1];

const SERVER_FAILURE: u8 = 2;
const NO_SUCH_NAME: u8 = 3;

const DOCKER_HOSTS: &str = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\nfe00::0\tip6-localnet\n\
                            ff00::0\tip6-mcastprefix\nff02::1\tip6-allnodes\nff02::2\tip6-allrouters\n";

struct Question<'a> {
    /// The query up to the end of its question.
    bytes: &'a [u8],
    /// The name in lower case, without a final dot.
    name: String,
}

impl<'a> Question<'a> {
    /// Parses the first question of `query`. Returns `None` if the query is malformed.
    fn read(query: &'a [u8]) -> Option<Self> {
        let (mut labels, mut at) = (vec![], HEADER);
        while let length @ 1.. = usize::from(*query.get(at)?) {
            labels.push(String::from_utf8_lossy(query.get(at + 1..at + 1 + length)?));
            at += 1 + length;
        }
        Some(Question { bytes: query.get(..at + 1 + ADDRESS.len())?, name: labels.join(".").to_ascii_lowercase() })
    }
    fn asks_for(&self, kind: [u8; 4]) -> bool {
        self.bytes.ends_with(&kind)
    }
    /// Returns the address whose name a reverse lookup asks for.
    fn reversed_address(&self) -> Option<u32> {
        let reversed: Ipv4Addr = self.name.strip_suffix(".in-addr.arpa")?.parse().ok()?;
        Some(u32::from(reversed).swap_bytes())
    }

    /// Encodes a response with the data of each record, or with an error code. Omits the records that would make the
    /// response longer than `size_max`.
    fn response(&self, records: Result<Vec<Vec<u8>>, u8>, time_to_live_s: u32, size_max: usize) -> Vec<u8> {
        let (code, kind) = (records.as_ref().err().copied().unwrap_or(0), &self.bytes[self.bytes.len() - 4..]);
        let (mut response, mut count, mut is_truncated) = (self.bytes.to_vec(), 0u16, false);
        for data in records.unwrap_or_default() {
            let (name_of_question, length) = ([0xc0, HEADER as u8], (data.len() as u16).to_be_bytes());
            let record = [&name_of_question[..], kind, &time_to_live_s.to_be_bytes(), &length, &data].concat();
            is_truncated |= response.len() + record.len() > size_max;
            if !is_truncated {
                response.extend(record);
                count += 1;
            }
        }
        // The flags mark an authoritative response from a recursive server. The counts of the four sections follow.
        let flags = [0x84 | u8::from(is_truncated) << 1 | self.bytes[2] & 1, 0x80 | code];
        response[2..HEADER].copy_from_slice(&[&flags[..], &[0, 1], &count.to_be_bytes(), &[0; 4]].concat());
        response
    }
}

fn encode_name(name: &str) -> Vec<u8> {
    name.split('.').chain([""]).flat_map(|label| [label.len() as u8].into_iter().chain(label.bytes())).collect()
}

impl World {
    pub fn is_name_server(&self, (ip, port): Address) -> bool {
        port == PORT && (ip == EMBEDDED || ip == self.control.0)
    }

    /// Returns the contents of the node's `/etc/resolv.conf`.
    pub fn resolver_file(&self, node: usize) -> String {
        match self.nodes[node].is_container {
            true => format!("nameserver {}\noptions ndots:0\n", Ipv4Addr::from(EMBEDDED)),
            false => format!("nameserver {}\noptions attempts:1\n", Ipv4Addr::from(self.control.0)),
        }
    }

    /// Returns the contents of the node's `/etc/hosts`. The file omits the nodes whose lookups a fault disrupts.
    pub fn hosts_file(&self, node: usize) -> String {
        let own = &self.nodes[node];
        let mut text = if own.is_container { DOCKER_HOSTS } else { "127.0.0.1\tlocalhost\n" }.to_string();
        text.extend(own.extra_hosts.iter().map(|(name, address)| format!("{address}\t{name}\n")));
        for (i, other) in self.nodes.iter().enumerate().skip(1) {
            let names = match own.is_container {
                true if i == node && own.is_attached() => &other.own_names[..1],
                false if self.nodes_may_move && i != node && !own.is_harness => continue,
                false if own.reaches(other) && !self.dependencies.disrupts_lookups((node, i)) => &other.own_names,
                _ => continue,
            };
            text += &format!("{}\t{}\n", Ipv4Addr::from(other.ip), names.join(" "));
        }
        text
    }

    /// Answers a query that the UDP socket `object` has sent to the name server at `server`.
    pub fn answer_datagram_query(&mut self, object: usize, server: Address, query: &[u8]) -> Result<(), i32> {
        let node = self.socket(object).ok_or(libc::ENOTSOCK)?.node;
        let size_max = if query.get(10..HEADER) == Some(&[0, 0]) { DATAGRAM_MAX } else { EXTENDED_MAX };
        self.respond(node, query, size_max).map_or(Ok(()), |response| self.reply_to_udp(object, server, response))
    }
    /// Answers the complete queries in `received`, which the TCP socket `client` has sent. Returns the remaining bytes.
    pub(super) fn answer_stream_queries(&mut self, client: usize, mut received: &[u8]) -> Vec<u8> {
        while let Some((length, rest)) = received.split_first_chunk() {
            let Some((query, rest)) = rest.split_at_checked(u16::from_be_bytes(*length).into()) else { break };
            received = rest;
            let node = self.socket(client).map_or(0, |socket| socket.node);
            if let (Some(response), Some(stream)) = (self.respond(node, query, u16::MAX.into()), self.stream(client)) {
                stream.received.extend((response.len() as u16).to_be_bytes().into_iter().chain(response));
                self.notify(client);
            }
        }
        received.to_vec()
    }

    fn respond(&mut self, node: usize, query: &[u8], size_max: usize) -> Option<Vec<u8>> {
        let question = Question::read(query)?;
        let mut named = self.nodes[node].names.get(&question.name).cloned().unwrap_or_default();
        let lookup = self.dependencies.look_up(node, &named);
        named.iter().for_each(|other| self.note_lookup(node, *other));
        named.retain(|other| !self.is_missing_for(node, *other));
        let records = match lookup {
            Some(Lookup::Unanswered) => return None,
            Some(Lookup::Failed) => Err(SERVER_FAILURE),
            None if named.is_empty() => self.special_records(node, &question),
            None if question.asks_for(ADDRESS) => {
                // Docker shuffles the addresses, which spreads the clients over the replicas.
                for i in 1..named.len() {
                    named.swap(i, self.links.random((0, node)).within((0, i as u64 + 1)) as usize);
                }
                Ok(named.iter().map(|other| self.nodes[*other].ip.to_be_bytes().to_vec()).collect())
            }
            None => Ok(vec![]),
        };
        let time_to_live_s = if self.nodes_may_move { SHORT_TIME_TO_LIVE_S } else { TIME_TO_LIVE_S };
        Some(question.response(records, time_to_live_s, size_max))
    }
    /// Answers a question about `localhost`, or a reverse lookup. The name of an address is the longest name that
    /// refers to it alone, which for a container is its name followed by that of its network.
    fn special_records(&self, node: usize, question: &Question) -> Result<Vec<Vec<u8>>, u8> {
        let (kind, data) = if question.name == "localhost" {
            (ADDRESS, LOOPBACK.to_be_bytes().to_vec())
        } else {
            let other = question.reversed_address().and_then(|ip| self.node_at(ip));
            let other = other.filter(|other| !self.is_missing_for(node, *other)).ok_or(NO_SUCH_NAME)?;
            let names = self.nodes[node].names.iter().filter(|(_, nodes)| nodes[..] == [other]).map(|(name, _)| name);
            (POINTER, encode_name(names.max_by_key(|name| name.len()).ok_or(NO_SUCH_NAME)?))
        };
        Ok(question.asks_for(kind).then_some(data).into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUERY: &[u8] = b"ab\x01\0\0\x01\0\0\0\0\0\0\x02N1\0\0\x01\0\x01";

    #[test]
    fn a_truncated_query_is_malformed() {
        assert!(Question::read(QUERY).is_some_and(|question| question.name == "n1" && question.asks_for(ADDRESS)));
        assert!((0..QUERY.len()).all(|length| Question::read(&QUERY[..length]).is_none()));
    }

    #[test]
    fn a_long_response_is_marked_as_truncated() {
        let question = Question::read(QUERY).expect("the query should be valid");
        let response = |count| question.response(Ok(vec![vec![10, 0, 0, 1]; count]), TIME_TO_LIVE_S, DATAGRAM_MAX);
        assert_eq!((response(30)[2] & 2, response(30)[7]), (0, 30));
        assert_eq!((response(31)[2] & 2, response(31)[7]), (2, 30));
    }
}
