//! Emulation of `/dev/shm`, where C libraries store named shared memory and semaphores.
//!
//! Each node has a private `/dev/shm`. Files in the host's `/dev/shm` would outlive killed programs and affect the next
//! run.
use crate::engine::kernel::{procfs::Status, sys};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::Engine;
use libc::*;
use std::ffi::CString;
use std::fs::Permissions;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::rc::Rc;

const FOLDER: &str = "/dev/shm/";

fn name_in_folder(path: &str) -> Option<&str> {
    path.strip_prefix(FOLDER).filter(|name| !name.is_empty() && !name.contains('/'))
}

impl Engine {
    /// Opens or creates a file in `/dev/shm`. Returns `None` for any other path.
    pub(crate) fn open_shared(&mut self, c: Caller, path: &str, flags: i32, mode: u64) -> Option<Answer> {
        let place = (c.node, name_in_folder(path)?.to_string());
        let exists = self.shared_files.contains_key(&place);
        if exists && flags & (O_CREAT | O_EXCL) == O_CREAT | O_EXCL {
            return Some(Err(EEXIST));
        }
        if !exists {
            if flags & O_CREAT == 0 {
                return Some(Err(ENOENT));
            }
            let mode = mode as u32 & 0o777 & !Status::of(c.tid).umask();
            let file = match sys::memfd(c"shared") {
                Ok(file) => file,
                Err(error) => return Some(Err(sys::errno(error))),
            };
            let _ = file.set_permissions(Permissions::from_mode(mode));
            self.shared_files.insert(place.clone(), Rc::new(file));
        }
        // Reopen the file so that each descriptor has its own offset and access mode.
        let link = self.shared_path(c, path)?.ok()?;
        let file = sys::open(&link, flags & !(O_CREAT | O_EXCL | O_NOFOLLOW)).map_err(sys::errno);
        Some(file.and_then(|file| self.answer_with_open_file(c, &file, flags & O_CLOEXEC != 0)))
    }

    /// Returns the supervisor's path for a file in `/dev/shm`, or `None` for any other path.
    pub(crate) fn shared_path(&self, c: Caller, path: &str) -> Option<Result<CString, i32>> {
        let file = self.shared_files.get(&(c.node, name_in_folder(path)?.into()));
        let link = file.and_then(|file| CString::new(format!("/proc/self/fd/{}", file.as_raw_fd())).ok());
        Some(link.ok_or(ENOENT))
    }

    /// Handles `unlink`, `link` and `rename` in `/dev/shm`. Returns `None` for any other path.
    pub(crate) fn change_shared_name(&mut self, c: Caller, first: &str, second: Option<&str>) -> Option<Answer> {
        let from = (c.node, name_in_folder(first)?.to_string());
        let Some(file) = self.shared_files.get(&from).cloned() else { return Some(Err(ENOENT)) };
        let is_link = matches!(c.number, SYS_link | SYS_linkat);
        if let Some(second) = second {
            let Some(name) = name_in_folder(second) else { return Some(Err(EXDEV)) };
            let to = (c.node, name.to_string());
            if is_link && self.shared_files.contains_key(&to) {
                return Some(Err(EEXIST));
            }
            self.shared_files.insert(to, file);
        }
        if !is_link {
            self.shared_files.remove(&from);
        }
        Some(Ok(Return(0)))
    }
}
