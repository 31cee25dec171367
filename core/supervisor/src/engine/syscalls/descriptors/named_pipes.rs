//! Pipes that programs open by name. These are FIFOs, and descriptor links such as `/dev/stdin` and `/dev/fd/3`.
use super::terminals::is_terminal;
use crate::engine::Engine;
use crate::engine::disk::handles::path_of;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::{State, WaitFor};
use crate::engine::world::pipe::Pipe;
use libc::*;
use std::ffi::OsStr;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

const LINKS_MAX: usize = 40;

/// A pipe or a terminal. The supervisor opens these files itself, because the kernel could block a program on them in
/// real time.
enum Special {
    Pipe(usize),
    Terminal(File),
}

/// Parses a path such as `/dev/fd/3` or `/proc/42/fd/3`. Returns the process ID and the descriptor number. The process
/// ID is `None` if the path refers to the caller.
fn linked_descriptor(path: &[u8]) -> Option<(Option<i32>, i32)> {
    if !path.starts_with(b"/dev/") && !path.starts_with(b"/proc/") {
        return None;
    }
    let parts: Vec<&str> = std::str::from_utf8(path).ok()?.split('/').filter(|part| !part.is_empty()).collect();
    match parts[..] {
        ["dev", name] => Some((None, ["stdin", "stdout", "stderr"].iter().position(|known| *known == name)? as i32)),
        ["dev", "fd", number] | ["proc", "self" | "thread-self", "fd", number] => Some((None, number.parse().ok()?)),
        ["proc", process, "fd", number] => Some((Some(process.parse().ok()?), number.parse().ok()?)),
        _ => None,
    }
}

fn link_target(link: &File) -> Option<Vec<u8>> {
    let mut target = vec![0u8; PATH_MAX as usize];
    // SAFETY: the path is null-terminated, and the call writes at most `target.len()` bytes to `target`.
    let length = unsafe { readlinkat(link.as_raw_fd(), c"".as_ptr(), target.as_mut_ptr().cast(), target.len()) };
    target.truncate(length.try_into().ok()?);
    Some(target)
}

impl Engine {
    /// Handles an `open` call for a pipe or a pseudo-terminal. Returns `None` if `name` is any other file.
    pub(in crate::engine::syscalls) fn open_pipe_by_name(
        &mut self,
        c: Caller,
        directory: i32,
        name: &str,
        flags: i32,
    ) -> Option<Answer> {
        self.cancel_interrupted_openings();
        if let Some(end) = self.world.fifos.opening.remove(&(c.tid, c.id)) {
            return Some(self.finish_opening(c, end, flags));
        }
        if flags & (O_PATH | O_DIRECTORY) != 0 || flags & (O_CREAT | O_EXCL) == O_CREAT | O_EXCL {
            return None;
        }
        let pipe = match self.find_special(c, directory, name, flags & O_NOFOLLOW == 0)? {
            Special::Pipe(pipe) => pipe,
            Special::Terminal(device) => return Some(self.open_terminal(c, &device, flags)),
        };
        let (reads, writes) = (flags & O_ACCMODE != O_WRONLY, flags & O_ACCMODE != O_RDONLY);
        let end = self.world.open_pipe(pipe, reads, writes, flags & O_NONBLOCK != 0);
        self.world.object(end).references += 1;
        Some(self.finish_opening(c, end, flags))
    }
    /// Completes the `open` of a FIFO, or blocks until the FIFO's other side is open. Consumes one reference to `end`.
    fn finish_opening(&mut self, c: Caller, end: usize, flags: i32) -> Answer {
        let is_alone = self.world.pipe_end(end).is_some_and(|(end, pipe)| !end.has_met_partner(pipe));
        let answer = match flags & (O_ACCMODE | O_NONBLOCK) {
            O_RDONLY | O_WRONLY if is_alone => {
                self.world.fifos.opening.insert((c.tid, c.id), end);
                return Ok(Wait(WaitFor::Objects(vec![end]), None));
            }
            _ if is_alone && flags & O_ACCMODE == O_WRONLY => Err(ENXIO),
            _ => {
                self.wake();
                self.answer_with(c, end, None, flags & O_CLOEXEC != 0)
            }
        };
        self.world.release(end);
        answer
    }
    /// Closes the FIFO ends of `open` calls that were interrupted or killed.
    ///
    /// Only another `open` can observe these ends, so this cleanup can wait until the next `open`.
    fn cancel_interrupted_openings(&mut self) {
        for ((tid, id), end) in std::mem::take(&mut self.world.fifos.opening) {
            let thread = self.threads.get(&tid).filter(|thread| thread.call.id == id);
            match thread.map(|thread| thread.state) {
                Some(State::Waiting | State::Called) => drop(self.world.fifos.opening.insert((tid, id), end)),
                _ => self.world.release(end),
            }
        }
    }

    /// Returns the pipe or terminal at the path `name`. The first `open` of a FIFO creates its pipe.
    fn find_special(&mut self, c: Caller, directory: i32, name: &str, follows_links: bool) -> Option<Special> {
        let mut path = Some(name.as_bytes().to_vec()).filter(|path| !path.is_empty())?;
        for _ in 0..LINKS_MAX {
            if let Some((id, number)) = linked_descriptor(&path).filter(|_| follows_links) {
                let mut alive = self.pids.values().map(|process| &self.processes[*process]);
                let process = match id {
                    Some(id) => alive.find(|process| process.node == c.node && process.inner_id == id)?,
                    None => &self.processes[c.process],
                };
                let object = process.descriptors.get(&number)?.object;
                return match self.world.terminal(object) {
                    Some(terminal) => terminal.kernel.try_clone().ok().map(Special::Terminal),
                    None => Some(Special::Pipe(self.world.pipe_end(object)?.0.pipe)),
                };
            }
            let file = self.locate(c, directory, &path, O_NOFOLLOW).ok()?;
            let metadata = file.metadata().ok()?;
            if metadata.file_type().is_fifo() {
                let identity = (metadata.dev(), metadata.ino());
                let known = self.world.fifos.pipes.get(&identity).copied();
                let pipe = known.unwrap_or_else(|| self.world.add_pipe(Pipe::new(Some(file))));
                self.world.fifos.pipes.insert(identity, pipe);
                return Some(Special::Pipe(pipe));
            }
            if is_terminal(&metadata) {
                return Some(Special::Terminal(file));
            }
            let target = (metadata.is_symlink() && follows_links).then(|| link_target(&file))??;
            path = path_of(&file).parent()?.join(OsStr::from_bytes(&target)).as_os_str().as_bytes().to_vec();
        }
        None
    }
}
