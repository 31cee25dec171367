//! Encoding and decoding of ancillary data (control messages).
use super::addresses::encode;
use super::buffers::Buffer;
use crate::engine::Engine;
use crate::engine::clock::{MICROSECOND, SECOND};
use crate::engine::disk::handles::id_of;
use crate::engine::kernel::listener::Place;
use crate::engine::kernel::memory;
use crate::engine::syscalls::Caller;
use crate::engine::world::address::{LOOPBACK_V6, SocketAddress, from_v6, is_loopback, is_wildcard, to_v6};
use crate::engine::world::ancillary::{Ancillary, Credentials, IpFields, Passed};
use crate::engine::world::options::Name;
use crate::engine::world::socket::Socket;
use libc::*;
use std::os::fd::AsRawFd;
use std::rc::Rc;

/// The size of `struct cmsghdr`, which holds a length, a level and a type.
const HEADER: usize = 16;
/// The maximum size of the ancillary data of one message (`optmem_max`).
const CONTROL_MAX: usize = 131_072;
const DESCRIPTORS_MAX: usize = 253;
/// Placeholder credentials. A message carries them if the receiver enabled `SO_PASSCRED` only after the message was
/// sent.
const UNKNOWN: Credentials = [0, 65534, 65534];

pub(super) fn words(words: &[u32]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

/// Splits ancillary data into the level, type and contents of each control message.
fn split(mut data: &[u8]) -> Result<Vec<(Name, &[u8])>, i32> {
    let mut messages = vec![];
    while data.len() >= HEADER {
        let length = memory::u64_at(data, 0) as usize;
        let name = (memory::u32_at(data, 8) as i32, memory::u32_at(data, 12) as i32);
        messages.push((name, data.get(HEADER..length).ok_or(EINVAL)?));
        data = data.get(length.next_multiple_of(8)..).unwrap_or_default();
    }
    Ok(messages)
}

/// Decodes a hop limit or a traffic class. The value -1 selects the socket's default.
fn byte_field(contents: &[u8]) -> Result<Option<u8>, i32> {
    match i32::from_le_bytes(contents.try_into().map_err(|_| EINVAL)?) {
        -1 => Ok(None),
        value => value.try_into().map(Some).map_err(|_| EINVAL),
    }
}

/// A program's buffer for ancillary data. Data that does not fit is truncated.
struct Control {
    bytes: Vec<u8>,
    capacity: usize,
    is_cut: bool,
}

impl Control {
    fn room(&self) -> usize {
        self.capacity - self.bytes.len()
    }
    fn add(&mut self, (level, kind): Name, contents: &[u8]) {
        let length = (HEADER + contents.len()).min(self.room());
        self.is_cut |= length < HEADER + contents.len();
        if length >= HEADER {
            self.bytes.extend(length.to_le_bytes());
            self.bytes.extend(words(&[level as u32, kind as u32]));
            self.bytes.extend(&contents[..length - HEADER]);
            self.bytes.resize(self.bytes.len().next_multiple_of(8).min(self.capacity), 0);
        }
    }
    /// Adds a datagram's time of arrival if `socket` has requested it.
    fn add_time(&mut self, socket: &Socket, arrived: Option<u64>) {
        let formats = [((SOL_SOCKET, SO_TIMESTAMPNS), 1), ((SOL_SOCKET, SO_TIMESTAMP), MICROSECOND)];
        if let Some((time, (name, unit))) =
            arrived.zip(formats.into_iter().find(|(name, _)| socket.options.is_on(*name)))
        {
            self.add(name, &memory::pair(time / SECOND, time % SECOND / unit));
        }
    }
    /// Adds the fields that `socket` has requested from a datagram's IP header.
    fn add_ip_fields(&mut self, socket: &Socket, ip: IpFields) {
        let (Some(hop_limit), Some(class)) = (ip.hop_limit, ip.traffic_class) else { return };
        let (is_v6, interface) = (ip.destination == LOOPBACK_V6, if is_loopback(ip.destination) { 1 } else { 2 });
        let (hop_limit, address) = (words(&[hop_limit.into()]), ip.destination.swap_bytes());
        let information_v6 = [&to_v6(ip.destination)[..], &words(&[interface])].concat();
        let destination = encode(&SocketAddress::Inet((ip.destination, socket.local.1), is_v6));
        for (applies, level, option, kind, contents) in [
            (true, IPPROTO_IPV6, IPV6_RECVPKTINFO, IPV6_PKTINFO, information_v6.clone()),
            (is_v6, IPPROTO_IPV6, IPV6_RECVHOPLIMIT, IPV6_HOPLIMIT, hop_limit.clone()),
            (is_v6, IPPROTO_IPV6, IPV6_RECVTCLASS, IPV6_TCLASS, words(&[class.into()])),
            (is_v6, IPPROTO_IPV6, IPV6_2292PKTINFO, IPV6_2292PKTINFO, information_v6),
            (is_v6, IPPROTO_IPV6, IPV6_2292HOPLIMIT, IPV6_2292HOPLIMIT, hop_limit.clone()),
            (is_v6, IPPROTO_IPV6, IPV6_RECVORIGDSTADDR, IPV6_ORIGDSTADDR, destination.clone()),
            (!is_v6, IPPROTO_IP, IP_PKTINFO, IP_PKTINFO, words(&[interface, address, address])),
            (!is_v6, IPPROTO_IP, IP_RECVTTL, IP_TTL, hop_limit),
            (!is_v6, IPPROTO_IP, IP_RECVTOS, IP_TOS, vec![class]),
            (!is_v6, IPPROTO_IP, IP_RECVORIGDSTADDR, IP_ORIGDSTADDR, destination),
        ] {
            if applies && socket.options.is_on((level, option)) {
                self.add((level, kind), &contents);
            }
        }
    }
}

impl Engine {
    /// Returns the caller's process, user and group IDs, as the peer of a Unix socket sees them.
    pub(super) fn credentials(&self, c: Caller) -> Credentials {
        let (user, group) = self.credentials_of(c.process);
        [self.processes[c.process].inner_id as u32, user, group]
    }

    /// Returns the ancillary data of a message that the caller sends from one object to another. The result holds a
    /// reference to each object that is passed in the message.
    pub(super) fn read_ancillary(
        &mut self,
        c: Caller,
        (sender, receiver): (usize, Option<usize>),
        control: Buffer,
    ) -> Result<Ancillary, i32> {
        let mut ancillary = Ancillary::default();
        let is_unix = self.world.socket(sender).is_some_and(|socket| socket.family == AF_UNIX);
        if is_unix && receiver.is_some_and(|receiver| self.world.passes_credentials(sender, receiver)) {
            ancillary.credentials = Some(self.credentials(c));
        }
        if control.1 > CONTROL_MAX {
            return Err(ENOBUFS);
        }
        let data = Some(memory::read(c.tid, control.0, control.1)).filter(|data| data.len() == control.1);
        for (name, contents) in split(&data.ok_or(EFAULT)?)? {
            match name {
                (SOL_SOCKET, SCM_RIGHTS) if is_unix => {
                    if ancillary.descriptors.len() + contents.len() / 4 > DESCRIPTORS_MAX {
                        return Err(EINVAL);
                    }
                    for &number in contents.as_chunks().0 {
                        ancillary.descriptors.push(self.pass(c, i32::from_le_bytes(number))?);
                    }
                }
                (SOL_SOCKET, SCM_CREDENTIALS) if is_unix => {
                    let (claimed, own) = ([0, 4, 8].map(|at| memory::u32_at(contents, at)), self.credentials(c));
                    ancillary.credentials = match contents.len() {
                        12 if claimed == own || own[1] == 0 => Some(claimed),
                        12 => return Err(EPERM),
                        _ => return Err(EINVAL),
                    };
                }
                (SOL_SOCKET, _) if is_unix => return Err(EINVAL),
                (SOL_SOCKET, SCM_RIGHTS | SCM_CREDENTIALS) => {}
                _ if is_unix => {}
                _ => self.read_ip_field(c, name, contents, &mut ancillary.ip)?,
            }
        }
        self.world.hold_passed(&ancillary.descriptors);
        Ok(ancillary)
    }
    fn pass(&mut self, c: Caller, number: i32) -> Result<Passed, i32> {
        if let Some(object) = self.object(c, number as u64) {
            return Ok(Passed::Object(object));
        }
        let file = self.reopen_descriptor(c, number)?;
        // The output is a file only in the simulator, and every write to it appends.
        if file.metadata().is_ok_and(|data| data.is_file() && !self.is_output(c, id_of(&data))) {
            self.ignored(c, "sharing the offset and locks of a passed file (SCM_RIGHTS)");
        }
        Ok(Passed::File(Rc::new(file)))
    }
    fn read_ip_field(&mut self, c: Caller, name: Name, contents: &[u8], ip: &mut IpFields) -> Result<(), i32> {
        match name {
            (IPPROTO_IP, IP_TTL) | (IPPROTO_IPV6, IPV6_HOPLIMIT) => ip.hop_limit = byte_field(contents)?,
            (IPPROTO_IP, IP_TOS) if contents.len() == 1 => ip.traffic_class = Some(contents[0]),
            (IPPROTO_IP, IP_TOS) | (IPPROTO_IPV6, IPV6_TCLASS) => ip.traffic_class = byte_field(contents)?,
            (IPPROTO_IP, IP_PKTINFO) => ip.source = Some(memory::u32_at(contents, 4).swap_bytes()),
            (IPPROTO_IPV6, IPV6_PKTINFO | IPV6_2292PKTINFO) => {
                ip.source = Some(contents.first_chunk().copied().and_then(from_v6).ok_or(EINVAL)?);
            }
            (level @ (SOL_SOCKET | IPPROTO_IP | IPPROTO_IPV6 | IPPROTO_UDP), kind) => {
                self.refused(c, format!("control message of level {level}, type {kind}"));
                return Err(EINVAL);
            }
            _ => {}
        }
        ip.source = ip.source.filter(|source| !is_wildcard(*source));
        Ok(())
    }

    /// Writes the ancillary data that `object` has received to the caller's `buffer`, and installs the passed
    /// descriptors. Returns the length of the data, and whether it was truncated.
    pub(super) fn write_ancillary(
        &mut self,
        c: Caller,
        object: usize,
        ancillary: &Ancillary,
        buffer: Buffer,
        flags: i32,
    ) -> (usize, bool) {
        let mut control = Control { bytes: vec![], capacity: if buffer.0 == 0 { 0 } else { buffer.1 }, is_cut: false };
        if let Some(socket) = self.world.socket(object) {
            control.add_time(socket, ancillary.arrived);
            control.add_ip_fields(socket, ancillary.ip);
            if socket.family == AF_UNIX && socket.options.is_on((SOL_SOCKET, SO_PASSCRED)) {
                control.add((SOL_SOCKET, SCM_CREDENTIALS), &words(&ancillary.credentials.unwrap_or(UNKNOWN)));
            }
        }
        if let Some(stream) = self.world.stream(object).filter(|it| it.socket.options.is_on((IPPROTO_TCP, TCP_INQ))) {
            // The end of the stream counts as a byte, so that the program reads again.
            let unread = stream.received.len().max(stream.is_ended.into());
            control.add((IPPROTO_TCP, TCP_CM_INQ), &words(&[unread as u32]));
        }
        let place = Place { close_on_exec: flags & MSG_CMSG_CLOEXEC != 0, ..Place::default() };
        let install = |descriptor: &Passed| match descriptor {
            Passed::Object(object) => self.install_descriptor(c, *object, place).ok(),
            Passed::File(file) => self.listener.add_descriptor(c.id, file.as_raw_fd(), place).ok(),
        };
        let fitting = ancillary.descriptors.iter().take(control.room().saturating_sub(HEADER) / 4);
        let numbers: Vec<u32> = fitting.map_while(install).map(|number| number as u32).collect();
        if !numbers.is_empty() {
            control.add((SOL_SOCKET, SCM_RIGHTS), &words(&numbers));
        }
        memory::write(c.tid, buffer.0, &control.bytes);
        (control.bytes.len(), control.is_cut || numbers.len() < ancillary.descriptors.len())
    }
}
