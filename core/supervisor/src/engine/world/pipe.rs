//! Pipes and FIFOs. The pipe itself is one simulated object. Each open read or write end is a separate object.
use super::World;
use super::object::{ERROR, HANG_UP, IN, Kind, OUT, front, when};
use crate::engine::collections::VecMap;
use libc::{EAGAIN, EBADF, EINVAL, EPIPE};
use std::collections::VecDeque;
use std::fs::File;
use std::io::Write;

/// The largest atomic write to a pipe. A pipe is writable when this much space is free.
pub const PAGE: usize = 4096;

/// Counts of the ends on one side of a pipe. The read ends form one side, and the write ends form the other.
#[derive(Clone, Copy, Default)]
pub struct Side {
    pub open: usize,
    /// The number of times that this side has been opened.
    pub opened: u64,
}

pub struct Pipe {
    pub data: VecDeque<u8>,
    pub capacity: usize,
    pub readers: Side,
    pub writers: Side,
    ends: Vec<usize>,
    /// The FIFO through which the pipe was opened, or `None` for an anonymous pipe.
    pub fifo: Option<File>,
    /// Whether a read returns at most one line, even if more data is available.
    ///
    /// Some programs poll before each read. Suppose that such a program reads several lines at once. It handles the
    /// first line and then waits for more input, while the other lines stay in its buffer.
    pub is_line_limited: bool,
    /// The node whose Maelstrom output this pipe carries. The supervisor consumes such data immediately.
    pub output_of: Option<usize>,
    /// The log to which the pipe leads, if it is the output of a container, and the name of the program. The supervisor
    /// writes the log immediately.
    pub log: Option<(File, String)>,
}

impl Pipe {
    pub fn new(fifo: Option<File>) -> Self {
        let (data, readers, writers, ends, output_of, log) = Default::default();
        Pipe { data, capacity: 16 * PAGE, readers, writers, ends, fifo, is_line_limited: false, output_of, log }
    }
    fn space(&self) -> usize {
        self.capacity.saturating_sub(self.data.len())
    }
    /// Returns the maximum size of the next read. If `is_line_limited` is set, the read stops after the first newline.
    pub fn line_max(&self) -> usize {
        let end = self.is_line_limited.then(|| self.data.iter().position(|byte| *byte == b'\n')).flatten();
        end.map_or(usize::MAX, |end| end + 1)
    }
    /// Returns whether a read would have to wait.
    pub fn is_empty(&self) -> bool {
        self.data.is_empty() && self.writers.open > 0
    }
}

#[derive(Clone, Copy)]
pub struct PipeEnd {
    pub pipe: usize,
    pub reads: bool,
    pub writes: bool,
    /// The `opened` count of the FIFO's other side, recorded when this end was opened. `None` if the other side was
    /// already open at that time.
    awaited: Option<u64>,
}

impl PipeEnd {
    /// Returns whether the pipe's opposite side has been open at any time since this end was opened.
    pub fn has_met_partner(&self, pipe: &Pipe) -> bool {
        self.awaited != Some(if self.reads { pipe.writers.opened } else { pipe.readers.opened })
    }
}

#[derive(Default)]
pub struct Fifos {
    /// The pipe of each open FIFO, keyed by device and inode. Nodes that share the file share the pipe.
    pub pipes: VecMap<(u64, u64), usize>,
    /// The FIFO ends whose `open` call is blocked until the opposite side opens. The key is the thread ID and call ID.
    /// Each entry holds a reference to its end.
    pub opening: VecMap<(i32, u64), usize>,
}

impl World {
    pub fn pipe(&mut self, object: usize) -> Option<&mut Pipe> {
        match &mut self.find_mut(object)?.kind {
            Kind::Pipe(pipe) => Some(pipe),
            _ => None,
        }
    }
    /// Returns `object` as a pipe end, together with its pipe. Returns `None` if `object` is not a pipe end.
    pub fn pipe_end(&self, object: usize) -> Option<(PipeEnd, &Pipe)> {
        let Kind::PipeEnd(end) = self.find(object)?.kind else { return None };
        let Kind::Pipe(pipe) = &self.find(end.pipe)?.kind else { return None };
        Some((end, pipe))
    }
    pub fn add_pipe(&mut self, pipe: Pipe) -> usize {
        self.add(Kind::Pipe(Box::new(pipe)), false)
    }
    /// Creates and returns an end of `pipe`. The new end has no references.
    pub fn open_pipe(&mut self, pipe: usize, reads: bool, writes: bool, is_nonblocking: bool) -> usize {
        let awaited = self.pipe(pipe).filter(|pipe| pipe.fifo.is_some() && reads != writes).and_then(|pipe| {
            let other = if reads { pipe.writers } else { pipe.readers };
            (other.open == 0).then_some(other.opened)
        });
        let end = self.add(Kind::PipeEnd(PipeEnd { pipe, reads, writes, awaited }), is_nonblocking);
        self.object(pipe).references += 1;
        if let Some(pipe) = self.pipe(pipe) {
            pipe.ends.push(end);
            for (side, is_opened) in [(&mut pipe.readers, reads), (&mut pipe.writers, writes)] {
                side.open += usize::from(is_opened);
                side.opened += u64::from(is_opened);
            }
        }
        self.notify_ends(pipe, |_| true);
        end
    }
    pub(super) fn close_pipe_end(&mut self, object: usize, end: PipeEnd) {
        let Some(pipe) = self.pipe(end.pipe) else { return };
        pipe.ends.retain(|other| *other != object);
        pipe.readers.open -= usize::from(end.reads);
        pipe.writers.open -= usize::from(end.writes);
        if pipe.ends.is_empty() && pipe.fifo.is_some() {
            self.fifos.pipes.retain(|_, pipe| *pipe != end.pipe);
        }
        self.notify_ends(end.pipe, |_| true);
        self.release(end.pipe);
    }
    pub fn notify_ends(&mut self, pipe: usize, is_affected: fn(PipeEnd) -> bool) {
        for place in 0..self.pipe(pipe).map_or(0, |pipe| pipe.ends.len()) {
            let end = self.pipe(pipe).map(|pipe| pipe.ends[place]);
            if let Some(end) = end.filter(|end| self.pipe_end(*end).is_some_and(|(end, _)| is_affected(end))) {
                self.notify(end);
            }
        }
    }

    pub(super) fn pipe_readiness(&self, object: usize) -> u32 {
        let Some((end, pipe)) = self.pipe_end(object) else { return 0 };
        let is_hung_up = pipe.writers.open == 0 && end.has_met_partner(pipe);
        when(end.reads, when(!pipe.data.is_empty(), IN) | when(is_hung_up, HANG_UP))
            | when(end.writes, when(pipe.space() >= PAGE, OUT) | when(pipe.readers.open == 0, ERROR))
    }
    pub(super) fn read_pipe(&mut self, end: PipeEnd, count_max: usize, is_peek: bool) -> Result<Vec<u8>, i32> {
        let pipe = self.pipe(end.pipe).filter(|_| end.reads).ok_or(EBADF)?;
        if pipe.is_empty() && count_max > 0 {
            return Err(EAGAIN);
        }
        let bytes = front(&pipe.data, count_max);
        if !is_peek {
            let was_full = pipe.space() < PAGE;
            pipe.data.drain(..bytes.len());
            if was_full {
                self.notify_ends(end.pipe, |end| end.writes);
            }
        }
        Ok(bytes)
    }
    pub(super) fn pipe_room(&mut self, end: PipeEnd, wanted: usize) -> Result<usize, i32> {
        let pipe = self.pipe(end.pipe).ok_or(EINVAL)?;
        match pipe.space() {
            _ if !end.writes => Err(EBADF),
            _ if wanted == 0 => Ok(0),
            _ if pipe.readers.open == 0 => Err(EPIPE),
            // Writes of up to one page are atomic.
            space if space == 0 || wanted <= PAGE && space < wanted => Err(EAGAIN),
            space => Ok(space.min(wanted)),
        }
    }
    pub(super) fn write_pipe(&mut self, object: usize, bytes: &[u8]) {
        let Some(pipe) = self.pipe(object).filter(|_| !bytes.is_empty()) else { return };
        if let Some(node) = pipe.output_of {
            return self.handle_output(node, bytes);
        }
        if let Some((log, program)) = &mut pipe.log {
            let (_, program) = (log.write_all(bytes), program.clone());
            if let Some(output) = &mut self.output {
                output.write(self.clock.now(), &program, bytes);
            }
            return;
        }
        pipe.data.extend(bytes);
        self.notify_ends(object, |end| end.reads);
    }
}
