//! Permission checks on a container's files.
//!
//! The kernel cannot make them, because owners and credentials are simulated. It therefore lets a container's processes
//! access all of the container's files, and the supervisor refuses the calls that Linux would refuse. Any other error is
//! left to the handler of the call.
use super::names::both_places;
use super::owners::Ownership;
use super::paths::read_path;
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::kernel::{root::Root, sys};
use crate::engine::syscalls::host::{Capability, Identity};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::rc::Rc;

/// The directories whose files the simulator provides for all users.
const UNCHECKED: [&[u8]; 3] = [b"/proc/", b"/sys/", b"/splitbrain.d/"];

/// What a system call does with a path.
#[derive(Clone, Copy)]
enum Intent {
    /// The call needs these rights, which are a mask of `R_OK`, `W_OK` and `X_OK`. Creates a missing file if the flag
    /// is set.
    Use(i32, bool),
    Create,
    Remove,
    /// The call replaces the file, or creates it if it is missing.
    Replace,
    /// The call sets the file's times to the current time, or to any time if the flag is set.
    Touch(bool),
}
use Intent::*;

fn is_granted(identity: &Identity, file: Ownership, is_directory: bool, rights: i32) -> bool {
    let (user, group) = file.seen_by(identity.for_files());
    let shift = if user == identity.for_files().0 { 6 } else { 3 * u32::from(identity.is_in_group(group)) };
    let executes = !is_directory && rights & X_OK != 0;
    rights as u32 & !(file.mode >> shift) == 0
        || (file.has_list || identity.has(Capability::DacOverride)) && !(executes && file.mode & 0o111 == 0)
        || identity.has(Capability::DacReadSearch) && rights & W_OK == 0 && !executes
}

/// Returns the directory descriptor, the address of the path and the intent for each path that a call takes.
fn intents(c: Caller) -> Vec<((i32, u64), Intent)> {
    let a = c.args;
    let (plain, relative) = ((AT_FDCWD, a[0]), (a[0] as i32, a[1]));
    let open = |flags: i32| match flags {
        _ if flags & O_PATH != 0 => Use(0, false),
        _ if flags & O_TMPFILE == O_TMPFILE => Use(W_OK | X_OK, false),
        _ if flags & (O_CREAT | O_EXCL) == O_CREAT | O_EXCL => Create,
        _ => {
            let reads = if flags & O_ACCMODE == O_WRONLY { 0 } else { R_OK };
            Use(reads | if flags & (O_ACCMODE | O_TRUNC) == 0 { 0 } else { W_OK }, flags & O_CREAT != 0)
        }
    };
    let one = match c.number {
        SYS_open => (plain, open(a[1] as i32)),
        SYS_openat => (relative, open(a[2] as i32)),
        SYS_creat => (plain, Use(W_OK, true)),
        SYS_truncate => (plain, Use(W_OK, false)),
        SYS_chdir | SYS_chroot | SYS_execve => (plain, Use(X_OK, false)),
        SYS_execveat => (relative, Use(X_OK, false)),
        SYS_stat | SYS_lstat | SYS_chmod | SYS_chown | SYS_lchown => (plain, Use(0, false)),
        SYS_newfstatat | SYS_statx | SYS_fchmodat | SYS_fchownat => (relative, Use(0, false)),
        SYS_mkdir | SYS_mknod => (plain, Create),
        SYS_mkdirat | SYS_mknodat => (relative, Create),
        SYS_symlink => ((AT_FDCWD, a[1]), Create),
        SYS_symlinkat => ((a[1] as i32, a[2]), Create),
        SYS_link | SYS_linkat => (both_places(c)[1], Create),
        SYS_unlink | SYS_rmdir => (plain, Remove),
        SYS_unlinkat => (relative, Remove),
        SYS_utime | SYS_utimes => (plain, Touch(a[1] != 0)),
        SYS_utimensat if a[3] as i32 & AT_SYMLINK_NOFOLLOW == 0 => (relative, Touch(a[2] != 0)),
        SYS_rename | SYS_renameat | SYS_renameat2 => {
            return both_places(c).into_iter().zip([Remove, Replace]).collect();
        }
        _ => return vec![],
    };
    vec![one]
}

impl Engine {
    /// Fails if the caller runs in a container, and lacks the permissions for the files that its call names.
    pub(crate) fn authorize(&mut self, c: Caller) -> Result<(), i32> {
        let identity = self.processes[c.process].identity.as_ref().filter(|_| self.container(c.node).is_some());
        let Some(identity) = identity.filter(|it| !(it.has(Capability::DacOverride) && it.has(Capability::Fowner)))
        else {
            return Ok(());
        };
        let intents = intents(c);
        if intents.is_empty() {
            return Ok(());
        }
        let identity = identity.clone();
        for ((directory, address), intent) in intents {
            let path = read_path(c, address).unwrap_or_default();
            if !path.is_empty() && !UNCHECKED.iter().any(|start| path.starts_with(start)) {
                self.check_search(c, &identity, directory, &path)?;
                self.check_intent(c, &identity, directory, &path, intent)?;
            }
        }
        Ok(())
    }

    /// Checks that the directories in `path` can be searched. The targets of symbolic links are not examined.
    fn check_search(&mut self, c: Caller, identity: &Identity, directory: i32, path: &[u8]) -> Result<(), i32> {
        let last = path.iter().rposition(|byte| *byte != b'/').unwrap_or(0);
        for end in (1..last).filter(|end| path[*end] == b'/') {
            let Ok(parent) = self.locate(c, directory, &path[..end], O_DIRECTORY) else { break };
            self.check_rights(c, identity, &parent, X_OK)?;
        }
        Ok(())
    }

    fn check_intent(&mut self, c: Caller, who: &Identity, directory: i32, path: &[u8], it: Intent) -> Result<(), i32> {
        let file = match it {
            Use(0, _) => return Ok(()),
            Use(..) | Touch(_) => self.locate(c, directory, path, 0),
            _ => self.locate(c, directory, path, O_NOFOLLOW),
        };
        let name = match (it, &file) {
            (Use(rights, _), Ok(file)) => return self.check_rights(c, who, file, rights),
            (Touch(is_any_time), Ok(file)) => {
                return match self.ownership_of(c, file).is_none_or(|file| file.obeys(who)) {
                    true => Ok(()),
                    false if is_any_time => Err(EPERM),
                    false => self.check_rights(c, who, file, W_OK),
                };
            }
            (Use(_, true), Err(ENOENT)) => self.name(c, directory, path).and_then(|name| self.follow(c, name)),
            (Create | Replace, Err(ENOENT)) | (Remove | Replace, Ok(_)) => self.name(c, directory, path),
            _ => None,
        };
        let Some(parent) = name.map(|name| name.directory) else { return Ok(()) };
        self.check_rights(c, who, &parent, W_OK | X_OK)?;
        let is_protected = |parent: Ownership| parent.mode & S_ISVTX != 0 && !parent.obeys(who);
        let file = file.ok().filter(|_| self.ownership_of(c, &parent).is_some_and(is_protected));
        match file.and_then(|file| self.ownership_of(c, &file)) {
            Some(file) if !file.obeys(who) => Err(EPERM),
            _ => Ok(()),
        }
    }

    fn check_rights(&mut self, c: Caller, identity: &Identity, file: &File, rights: i32) -> Result<(), i32> {
        let Ok(data) = file.metadata() else { return Ok(()) };
        if rights & W_OK != 0 && (data.is_file() || data.is_dir()) && sys::is_read_only(file) {
            return Err(EROFS);
        }
        let ownership = self.ownership(c.node, file, &data);
        is_granted(identity, ownership, data.is_dir(), rights).then_some(()).ok_or(EACCES)
    }

    fn ownership_of(&mut self, c: Caller, file: &File) -> Option<Ownership> {
        Some(self.ownership(c.node, file, &file.metadata().ok()?))
    }

    /// Handles the `access` family for a real file.
    pub(crate) fn access_file(&mut self, c: Caller, (directory, address): (i32, u64), rights: i32) -> Answer {
        let [_, _, _, flags, ..] = c.args;
        let identity = self.processes[c.process].identity.as_ref().filter(|_| self.container(c.node).is_some());
        let Some(identity) = identity.filter(|_| rights & !(R_OK | W_OK | X_OK) == 0) else { return Ok(Kernel) };
        let flags = if c.number == SYS_faccessat2 { flags as i32 } else { 0 };
        let identity = if flags & AT_EACCESS == 0 { identity.real() } else { identity.clone() };
        let path = read_path(c, address)?;
        if path.starts_with(UNCHECKED[2]) {
            return Ok(Kernel);
        }
        if !identity.has(Capability::DacOverride) {
            self.check_search(c, &identity, directory, &path)?;
        }
        let (file, _) = self.file_at(c, directory, Some(address), flags)?;
        self.check_rights(c, &identity, &file, rights).map(|()| Return(0))
    }

    /// Returns the identity that a container's process has once its `execve` call succeeds.
    pub(crate) fn identity_after_loading(&mut self, c: Caller) -> Option<Identity> {
        let identity = self.processes[c.process].identity.clone().filter(|_| self.container(c.node).is_some())?;
        let (directory, address) = match (c.number, c.args) {
            (SYS_execve, [path, ..]) => (AT_FDCWD, path),
            (_, [directory, path, ..]) => (directory as i32, path),
        };
        let file = read_path(c, address).and_then(|path| self.locate(c, directory, &path, 0)).ok();
        let owner = file.as_ref().and_then(|file| self.ownership_of(c, file)).unwrap_or_default();
        // Linux ignores the bits of a script.
        let is_set = |bits: u32| owner.mode & bits == bits && file.as_ref().is_some_and(is_compiled);
        let (user, group) = (owner.user.filter(|_| is_set(S_ISUID)), owner.group.filter(|_| is_set(S_ISGID | S_IXGRP)));
        Some(identity.after_loading(user, group))
    }

    pub(crate) fn chroot(&mut self, c: Caller) -> Answer {
        let [path_at, ..] = c.args;
        let directory = self.locate(c, AT_FDCWD, &read_path(c, path_at)?, O_DIRECTORY)?;
        if !self.is_capable(c, Capability::SysChroot) {
            return Err(EPERM);
        }
        let id = |file: &File| file.metadata().ok().map(|data| (data.dev(), data.ino()));
        let is_top = self.root(c.node).open("/", O_PATH).is_ok_and(|top| id(&top) == id(&directory));
        self.processes[c.process].root = (!is_top).then(|| Rc::new(Root::at(directory)));
        Ok(Kernel)
    }
}

fn is_compiled(file: &File) -> bool {
    use crate::engine::disk::handles::{link_to, read_padded, reopen};
    let mut start = [0; 4];
    reopen(&link_to(file), false).is_ok_and(|file| read_padded(&file, &mut start, 0) == 4) && start == *b"\x7fELF"
}
