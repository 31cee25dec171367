//! Emulation of `/dev/shm`, where C libraries store named shared memory and semaphores.
//!
//! This applies only to nodes without a mount namespace. Files in the host's `/dev/shm` would outlive killed programs
//! and affect the next run.
use super::lookup::reopen;
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::kernel::{procfs::Status, sys};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::rc::Rc;

impl Engine {
    /// Returns the name of the file at `path` if it is in an emulated `/dev/shm`.
    fn shared_name<'a>(&self, c: Caller, path: &'a str) -> Option<&'a str> {
        let name = path.strip_prefix("/dev/shm/").filter(|_| !self.has_namespaces(c.node));
        name.filter(|name| !name.is_empty() && !name.contains('/'))
    }

    /// Opens or creates a file in `/dev/shm`. Returns `None` for any other path.
    pub(super) fn open_shared(&mut self, c: Caller, path: &str, flags: i32, mode: u32) -> Option<Result<File, i32>> {
        let place = (c.node, self.shared_name(c, path)?.to_string());
        let file = match self.shared_files.get(&place) {
            Some(_) if flags & (O_CREAT | O_EXCL) == O_CREAT | O_EXCL => Err(EEXIST),
            Some(file) => Ok(file.clone()),
            None if flags & O_CREAT == 0 => Err(ENOENT),
            None => sys::memfd(c"shared").map_err(sys::errno).map(|file| {
                let _ = file.set_permissions(Permissions::from_mode(mode & 0o777 & !Status::of(c.tid).umask()));
                self.shared_files.entry(place).or_insert(Rc::new(file)).clone()
            }),
        };
        Some(file.and_then(|file| reopen(&file, flags & !(O_CREAT | O_EXCL | O_NOFOLLOW))))
    }

    /// Handles `unlink`, `link` and `rename` in `/dev/shm`. Returns `None` for any other path.
    pub(crate) fn change_shared_name(&mut self, c: Caller, first: &str, second: Option<&str>) -> Option<Answer> {
        let from = (c.node, self.shared_name(c, first)?.to_string());
        let Some(file) = self.shared_files.get(&from).cloned() else { return Some(Err(ENOENT)) };
        let is_link = matches!(c.number, SYS_link | SYS_linkat);
        if let Some(second) = second {
            let Some(name) = self.shared_name(c, second) else { return Some(Err(EXDEV)) };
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
