//! Descriptor passing over Unix sockets (`SCM_RIGHTS`).
use super::transfer::Buffer;
use crate::engine::kernel::listener::Place;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller};
use crate::engine::world::fd_passing::Passed;
use crate::engine::world::object::Kind;
use crate::engine::Engine;
use libc::*;
use std::os::fd::AsRawFd;

/// The size of `struct cmsghdr`, which holds a length, a level and a type.
const HEADER: usize = 16;
const DESCRIPTORS_MAX: usize = 253;

impl Engine {
    /// Collects the descriptors that the caller is sending in a message's control data. Each descriptor's object stays
    /// open while in transit. `control` holds the address and length of the control data.
    pub(crate) fn pack_descriptors(&mut self, c: Caller, control: (u64, u64)) -> Result<Vec<Passed>, i32> {
        let data = memory::read(c.tid, control.0, control.1.min(4096) as usize);
        let (mut at, mut packed) = (0, vec![]);
        while at + HEADER <= data.len() {
            let length = memory::u64_at(&data, at) as usize;
            if length < HEADER || at + length > data.len() {
                return Err(EINVAL);
            }
            let kind = (memory::u32_at(&data, at + 8) as i32, memory::u32_at(&data, at + 12) as i32);
            if kind == (SOL_SOCKET, SCM_RIGHTS) {
                for number in data[at + HEADER..at + length].chunks_exact(4) {
                    packed.push(self.pack(c, memory::u32_at(number, 0))?);
                }
            }
            at += length.next_multiple_of(8);
        }
        if packed.len() > DESCRIPTORS_MAX {
            self.world.drop_passed(packed);
            return Err(EINVAL);
        }
        Ok(packed)
    }
    fn pack(&mut self, c: Caller, number: u32) -> Result<Passed, i32> {
        match self.object(c, u64::from(number)) {
            Some(object) => {
                self.world.object(object).references += 1;
                Ok(Passed::Object(object))
            }
            None => Ok(Passed::File(self.copy_descriptor(c, number as i32)?.into())),
        }
    }

    pub(crate) fn send_descriptors(
        &mut self,
        c: Caller,
        object: usize,
        buffers: &[Buffer],
        flags: i32,
        descriptors: Vec<Passed>,
    ) -> Answer {
        let Kind::Stream(stream) = &self.world.object(object).kind else {
            self.unsupported("descriptors sent with a datagram");
            return Err(EINVAL);
        };
        let Some(peer) = stream.peer.filter(|_| self.threads[&c.tid].moved == 0) else {
            self.world.drop_passed(descriptors);
            return self.transmit(c, object, buffers, flags);
        };
        let before = self.world.stream(peer).map_or(0, |peer| peer.received.len());
        let answer = self.transmit(c, object, buffers, flags);
        // If no data was sent, the call will be retried and will pass the descriptors again.
        match self.world.stream(peer).filter(|peer| peer.received.len() > before) {
            Some(peer) => peer.passed.add(before..peer.received.len(), descriptors),
            None => self.world.drop_passed(descriptors),
        }
        answer
    }

    /// Installs the descriptors that arrived with the data just read, and writes their numbers to the `control` buffer.
    /// Returns the length of the control data and the message flags.
    pub(crate) fn unpack_descriptors(
        &mut self,
        c: Caller,
        object: usize,
        control: (u64, u64),
        flags: i32,
    ) -> (u64, i32) {
        let Some(stream) = self.world.stream(object) else { return (0, 0) };
        let mut arrived = std::mem::take(&mut stream.passed.arrived);
        if arrived.is_empty() {
            return (0, 0);
        }
        let room = (control.1 as usize).saturating_sub(HEADER) / 4;
        let left = arrived.split_off(room.min(arrived.len()));
        let result = if left.is_empty() { 0 } else { MSG_CTRUNC };
        self.world.drop_passed(left);
        let place = Place { close_on_exec: flags & MSG_CMSG_CLOEXEC != 0, ..Place::default() };
        let mut numbers = vec![];
        for descriptor in arrived {
            let number = match &descriptor {
                Passed::Object(object) => self.install_descriptor(c, *object, place),
                Passed::File(file) => self.listener.add_descriptor(c.id, file.as_raw_fd(), place),
            };
            numbers.extend(number);
            self.world.drop_passed(vec![descriptor]);
        }
        if numbers.is_empty() {
            return (0, result);
        }
        let length = (HEADER + 4 * numbers.len()) as u64;
        let mut data = length.to_le_bytes().to_vec();
        data.extend(SOL_SOCKET.to_le_bytes());
        data.extend(SCM_RIGHTS.to_le_bytes());
        data.extend(numbers.iter().flat_map(|number| number.to_le_bytes()));
        memory::write(c.tid, control.0, &data);
        (length.next_multiple_of(8).min(control.1), result)
    }
}
