//! The times of files, which follow the node's virtual wall clock.
use super::inodes::Time;
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::clock::{NodeClock, SECOND};
use crate::engine::disk::handles::link_to;
use crate::engine::kernel::{memory, sys::errno};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use std::ffi::CString;
use std::fs::File;
use std::io::Error;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::FileTypeExt;

impl Engine {
    pub(super) fn file_time(&self, node: usize) -> Time {
        let now = self.clock.shown(node, NodeClock::Wall) as i64;
        (now.div_euclid(SECOND as i64), now.rem_euclid(SECOND as i64) as u32)
    }
    pub(super) fn touch(&mut self, file: &File, now: Time) {
        if let Ok(data) = file.metadata() {
            let times = &mut self.files.inodes.of(&data).times;
            (times.modified, times.changed) = (Some(now), Some(now));
        }
    }

    pub(crate) fn set_times(&mut self, c: Caller) -> Answer {
        let (directory, path, address, flags) = match (c.number, c.args) {
            (SYS_utimensat, [directory, path, times_at, flags, ..]) => (directory as i32, path, times_at, flags as i32),
            (SYS_futimesat, [directory, path, times_at, ..]) => (directory as i32, path, times_at, 0),
            (_, [path, times_at, ..]) => (AT_FDCWD, path, times_at, 0),
        };
        let now = self.file_time(c.node);
        let [accessed, modified] = if address == 0 { [Some(now); 2] } else { read_times(c, address, now)? };
        match () {
            _ if flags & !(AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) != 0 => return Err(EINVAL),
            _ if accessed.or(modified).is_none() => return Ok(Return(0)),
            _ if path == 0 && directory == AT_FDCWD => return Err(EFAULT),
            _ => {}
        }
        let (file, _) = self.file_at(c, directory, (path != 0).then_some(path), flags)?;

        // The real file gets the times too, so that the kernel checks permissions and notifies watchers.
        let link = CString::new(link_to(&file).into_os_string().into_vec()).map_err(|_| EINVAL)?;
        let spec = |time: Option<Time>| match time {
            Some((tv_sec, rest)) => timespec { tv_sec, tv_nsec: rest.into() },
            None => timespec { tv_sec: 0, tv_nsec: UTIME_OMIT },
        };
        let given = [spec(accessed), spec(modified)];
        let given = if address == 0 { std::ptr::null() } else { given.as_ptr() };
        // SAFETY: `link` is null-terminated, and `given` is null or points to two times.
        let error = (unsafe { utimensat(AT_FDCWD, link.as_ptr(), given, 0) } != 0).then(Error::last_os_error);
        let data = file.metadata().map_err(errno)?;
        match error.map(errno) {
            // The devices are the host's, and are mounted read-only for that reason alone.
            Some(EROFS) if data.file_type().is_char_device() => {}
            Some(error) => return Err(error),
            None => {}
        }
        let times = &mut self.files.inodes.of(&data).times;
        (times.accessed, times.modified) = (accessed.or(times.accessed), modified.or(times.modified));
        times.changed = Some(now);
        Ok(Return(0))
    }
}

/// Reads the access and modification times that a call requests. `None` means that the time must not change.
fn read_times(c: Caller, address: u64, now: Time) -> Result<[Option<Time>; 2], i32> {
    let word = |place: u64| memory::read_u64(c.tid, address.wrapping_add(8 * place)).map(|w| w as i64).ok_or(EFAULT);
    let time = |place: u64| match c.number {
        SYS_utime => Ok(Some((word(place)?, 0))),
        _ => match (c.number == SYS_utimensat, word(2 * place)?, word(2 * place + 1)?) {
            (true, _, UTIME_NOW) => Ok(Some(now)),
            (true, _, UTIME_OMIT) => Ok(None),
            (true, seconds, rest @ 0..1_000_000_000) => Ok(Some((seconds, rest as u32))),
            (false, seconds, rest @ 0..1_000_000) => Ok(Some((seconds, rest as u32 * 1000))),
            _ => Err(EINVAL),
        },
    };
    Ok([time(0)?, time(1)?])
}
