//! Read and write operations that are common to pipes and sockets.
use super::World;
use super::ancillary::{Ancillary, Delivery};
use super::object::Kind;

impl World {
    /// Receives up to `count_max` bytes. Fails with `EAGAIN` if the call would block. A stream socket blocks until it
    /// has at least `least` bytes.
    pub fn take(&mut self, object: usize, count_max: usize, least: usize, is_peek: bool) -> Result<Delivery, i32> {
        match self.object(object).kind {
            Kind::PipeEnd(end) => self.read_pipe(end, count_max, is_peek).map(Delivery::from),
            Kind::Datagrams(_) => self.read_datagram(object, count_max, is_peek),
            _ => self.read_stream(object, count_max, least, is_peek),
        }
    }
    /// Returns how many of `wanted` bytes a pipe or a stream socket accepts without blocking.
    pub fn room(&mut self, object: usize, wanted: usize) -> Result<usize, i32> {
        match self.object(object).kind {
            Kind::PipeEnd(end) => self.pipe_room(end, wanted),
            _ => self.stream_room(object, wanted),
        }
    }
    /// Writes to a pipe or a stream socket, whether or not there is room.
    pub fn put(&mut self, object: usize, bytes: Vec<u8>, ancillary: Ancillary) {
        match self.find(object).map(|object| &object.kind) {
            Some(Kind::PipeEnd(end)) => self.write_pipe(end.pipe, &bytes),
            _ => self.write_stream(object, bytes, ancillary),
        }
    }
}
