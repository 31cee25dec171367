//! The owners and modes of a container's files, and the calls that change them.
//!
//! All real files belong to the host's user, who keeps access to them. An extended attribute holds what containers see,
//! as `USER:GROUP:MODE`. The harness writes it for the files of an image. A file without it belongs to root.
//!
//! Outside a container, each process sees itself as the owner of every file.
use super::Files;
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::disk::handles::{id_of, link_to, path_of};
use crate::engine::kernel::{memory, sys};
use crate::engine::syscalls::host::{Capability, Identity, UNCHANGED};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use std::ffi::CStr;
use std::fs::{self, File, Metadata, Permissions};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};

const ATTRIBUTE: &CStr = c"user.splitbrain.owner";
const PSEUDO_TERMINALS: u32 = 136;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Ownership {
    /// The owner, or `None` if each process sees itself as the owner. The same holds for `group`.
    pub user: Option<u32>,
    pub group: Option<u32>,
    /// The permissions, with the set-ID and sticky bits.
    pub mode: u32,
    /// Whether the file has an access control list. Such a file is accessible to everyone.
    pub has_list: bool,
}

impl Ownership {
    /// Returns the user and the group that a process with the IDs `own` sees.
    pub fn seen_by(&self, own: (u32, u32)) -> (u32, u32) {
        (self.user.unwrap_or(own.0), self.group.unwrap_or(own.1))
    }
    /// Returns whether a process has the rights of the owner.
    pub fn obeys(&self, identity: &Identity) -> bool {
        self.user.is_none_or(|user| user == identity.for_files().0) || identity.has(Capability::Fowner)
    }

    fn read(file: &File) -> Option<Ownership> {
        let text = String::from_utf8(sys::attribute(file, ATTRIBUTE).ok()?).ok()?;
        let [user, group, mode] = text.split(':').collect::<Vec<_>>()[..] else { return None };
        let mode = u32::from_str_radix(mode, 8).ok()? & 0o7777;
        Some(Ownership { user: user.parse().ok(), group: group.parse().ok(), mode, has_list: false })
    }

    /// Updates the real file. The attribute is missing if the file or its file system cannot have one.
    fn write(&self, file: &File, data: &Metadata) -> Result<(), i32> {
        let mode = self.mode & 0o1777 | if data.is_dir() { 0o700 } else { 0o600 };
        if !data.is_symlink() {
            fs::set_permissions(link_to(file), Permissions::from_mode(mode)).map_err(sys::errno)?;
        }
        let [user, group] = [self.user, self.group].map(|id| id.map_or("*".into(), |id| id.to_string()));
        let _ = sys::set_attribute(file, ATTRIBUTE, format!("{user}:{group}:{:o}", self.mode).as_bytes());
        Ok(())
    }
}

impl Files {
    /// Sets the owner and the mode of a directory for the supervisor's own purposes.
    pub(crate) fn set_owner(&mut self, file: &File, (user, group): (u32, u32), mode: u32) {
        if let Ok(data) = file.metadata() {
            let ownership = Ownership { user: Some(user), group: Some(group), mode, has_list: false };
            self.inodes.of(&data).ownership = Some(ownership);
        }
    }
}

impl Engine {
    /// Returns the owner and the mode of `file`, whose metadata is `data`, as `node` sees them.
    pub(super) fn ownership(&mut self, node: usize, file: &File, data: &Metadata) -> Ownership {
        let (kind, anyone) = (data.file_type(), Ownership { mode: data.mode() & 0o7777, ..Ownership::default() });
        let Some(container) = self.container(node) else { return anyone };
        let root = container.has_owners.then_some(0);
        let of_root = Ownership { user: root, group: root, ..anyone };
        if self.files.inodes.is_synthetic(file, data) {
            let path = path_of(file);
            let id = path.strip_prefix("/proc").ok().and_then(|rest| rest.iter().next()?.to_str()?.parse().ok());
            let mut processes = self.processes_of(node).into_iter();
            let owner = processes.find(|process| Some(self.processes[*process].inner_id) == id);
            let (user, group) = owner.map_or((0, 0), |owner| self.credentials_of(owner));
            return Ownership { user: Some(user), group: Some(group), ..anyone };
        }
        if kind.is_char_device() && major(data.rdev()) != PSEUDO_TERMINALS {
            return self.files.devices.get(&(node, id_of(data))).copied().unwrap_or(of_root);
        }
        let is_named = data.nlink() > 0 && (kind.is_file() || kind.is_dir() || kind.is_symlink());
        let unknown = || if is_named { Ownership::read(file).unwrap_or(of_root) } else { anyone };
        *self.files.inodes.of(data).ownership.get_or_insert_with(unknown)
    }

    /// Makes the caller the owner of `file`, which it has just created in `directory`.
    pub(super) fn own_new_file(&mut self, c: Caller, directory: Option<&File>, file: &File) {
        let is_simulated = self.container(c.node).is_some_and(|container| container.has_owners);
        let identity = self.processes[c.process].identity.as_ref().filter(|_| is_simulated);
        let (Some((user, group)), Ok(data)) = (identity.map(Identity::for_files), file.metadata()) else { return };
        let parent =
            directory.and_then(|it| Some(self.ownership(c.node, it, &it.metadata().ok()?))).unwrap_or_default();
        let inherited = parent.mode & S_ISGID;
        let new = Ownership {
            user: Some(user),
            group: if inherited == 0 { Some(group) } else { parent.group },
            mode: data.mode() & 0o7777 | if data.is_dir() { inherited } else { 0 },
            has_list: parent.has_list,
        };
        // An overlay may change the inode number of a directory, by which the supervisor remembers its owner. And no
        // real file may keep a set-ID bit.
        let is_ordinary = (new.user, new.group, new.mode & 0o2700) == (Some(0), Some(0), 0o700);
        if self.config.keep_owners || data.is_dir() && !is_ordinary || data.mode() & (S_ISUID | S_ISGID) != 0 {
            let _ = new.write(file, &data);
        }
        self.files.inodes.of(&data).ownership = Some(new);
    }

    /// Applies `change` to the ownership of `file`. Outside a container, only checks that the change is allowed.
    fn change_ownership(
        &mut self,
        c: Caller,
        file: &File,
        change: impl FnOnce(Ownership, &Identity, &Metadata) -> Result<Ownership, i32>,
    ) -> Answer {
        let data = file.metadata().map_err(sys::errno)?;
        let (old, is_container) = (self.ownership(c.node, file, &data), self.container(c.node).is_some());
        let is_device = data.file_type().is_char_device() && major(data.rdev()) != PSEUDO_TERMINALS;
        if is_container && !is_device && sys::is_read_only(file) {
            return Err(EROFS);
        }
        let new = change(old, self.processes[c.process].identity.as_ref().ok_or(EPERM)?, &data)?;
        if !is_container || self.files.inodes.is_synthetic(file, &data) {
            return Ok(Return(0));
        }
        if is_device {
            self.files.devices.insert((c.node, id_of(&data)), new);
            return Ok(Return(0));
        }
        if new != old {
            new.write(file, &data)?;
        }
        // An overlay has now copied the file to its writable layer, where the file may have another inode number.
        let now = self.file_time(c.node);
        let inode = self.files.inodes.of(&file.metadata().map_err(sys::errno)?);
        (inode.ownership, inode.times.changed) = (Some(new), Some(now));
        Ok(Return(0))
    }

    pub(crate) fn chown(&mut self, c: Caller) -> Answer {
        if self.processes[c.process].identity.is_none() {
            return Ok(Kernel);
        }
        let (directory, path, ids, flags) = match (c.number, c.args) {
            (SYS_fchown, [number, user, group, ..]) => (number as i32, None, [user, group], 0),
            (SYS_fchownat, [directory, path, user, group, flags, _]) => {
                (directory as i32, Some(path), [user, group], flags as i32)
            }
            (SYS_lchown, [path, user, group, ..]) => (AT_FDCWD, Some(path), [user, group], AT_SYMLINK_NOFOLLOW),
            (_, [path, user, group, ..]) => (AT_FDCWD, Some(path), [user, group], 0),
        };
        let [user, group] = ids.map(|id| Some(id as u32).filter(|id| *id != UNCHANGED));
        let (file, _) = self.file_at(c, directory, path, flags)?;
        self.change_ownership(c, &file, |old, identity, data| {
            let (own, present) = (identity.for_files(), old.seen_by(identity.for_files()));
            let keeps_user = user.is_none_or(|user| user == present.0 && user == own.0);
            let is_own = |group: u32| present.0 == own.0 && (group == present.1 || identity.is_in_group(group));
            if !(identity.has(Capability::Chown) || keeps_user && group.is_none_or(is_own)) {
                return Err(EPERM);
            }
            let lost = if data.is_dir() { 0 } else { S_ISUID | if old.mode & S_IXGRP == 0 { 0 } else { S_ISGID } };
            Ok(Ownership { user: user.or(old.user), group: group.or(old.group), mode: old.mode & !lost, ..old })
        })
    }

    pub(crate) fn chmod(&mut self, c: Caller) -> Answer {
        let (directory, path, mode) = match (c.number, c.args) {
            (SYS_fchmod, [file, mode, ..]) => (file as i32, None, mode),
            (SYS_fchmodat, [directory, path, mode, ..]) => (directory as i32, Some(path), mode),
            (_, [path, mode, ..]) => (AT_FDCWD, Some(path), mode),
        };
        let (file, _) = self.file_at(c, directory, path, 0)?;
        self.change_ownership(c, &file, |old, identity, _| {
            let is_member = old.group.is_none_or(|it| identity.is_in_group(it)) || identity.has(Capability::Fsetid);
            let mode = mode as u32 & 0o7777 & !if is_member { 0 } else { S_ISGID };
            old.obeys(identity).then_some(Ownership { mode, ..old }).ok_or(EPERM)
        })
    }

    /// Opens the file that the first argument of a call on extended attributes selects.
    fn file_with_attributes(&mut self, c: Caller) -> Result<File, i32> {
        let [path_or_number, ..] = c.args;
        let found = match c.number {
            SYS_fsetxattr | SYS_flistxattr => self.file_at(c, path_or_number as i32, None, 0),
            SYS_lsetxattr | SYS_llistxattr => self.file_at(c, AT_FDCWD, Some(path_or_number), AT_SYMLINK_NOFOLLOW),
            _ => self.file_at(c, AT_FDCWD, Some(path_or_number), 0),
        };
        found.map(|(file, _)| file)
    }

    /// Handles the `setxattr` family. Access control lists and file capabilities are accepted, but not stored.
    pub(crate) fn set_attribute(&mut self, c: Caller) -> Answer {
        let [_, name_at, value_at, size, ..] = c.args;
        let (name, file) = (memory::read_text(c.tid, name_at), self.file_with_attributes(c)?);
        match name.as_str() {
            "security.capability" => self.is_capable(c, Capability::Setfcap).then_some(Return(0)).ok_or(EPERM),
            "system.posix_acl_access" | "system.posix_acl_default" => {
                // Programs such as `cp` set the mode through a list. An entry holds a tag, permissions and an ID.
                let list = memory::read(c.tid, value_at, size as usize);
                let (entries, _) = list.get(4..).unwrap_or_default().as_chunks::<8>();
                let rights =
                    |tag: u8| entries.iter().find(|entry| entry[0] == tag).map(|entry| u32::from(entry[2] & 7));
                let mode = || Some(rights(0x01)? << 6 | rights(0x10).or(rights(0x04))? << 3 | rights(0x20)?);
                self.change_ownership(c, &file, |old, identity, _| {
                    let mode = mode().filter(|_| name.ends_with("access")).map(|mode| old.mode & 0o7000 | mode);
                    let has_list = old.has_list || entries.len() > 3;
                    let new = Ownership { mode: mode.unwrap_or(old.mode), has_list, ..old };
                    old.obeys(identity).then_some(new).ok_or(EPERM)
                })
            }
            _ if name.as_bytes() == ATTRIBUTE.to_bytes() => Err(EPERM),
            _ => Ok(Kernel),
        }
    }

    /// Handles the `listxattr` family, which lists only the attributes that programs have set.
    pub(crate) fn list_attributes(&mut self, c: Caller) -> Answer {
        let [_, list_at, size, ..] = c.args;
        let all = sys::attribute_names(&self.file_with_attributes(c)?).unwrap_or_default();
        let mut names: Vec<&[u8]> = all.split_inclusive(|byte| *byte == 0).collect();
        names.retain(|name| name.starts_with(b"user.") && *name != ATTRIBUTE.to_bytes_with_nul());
        names.sort_unstable();
        match (names.concat(), size as usize) {
            (names, 0) => Ok(Return(names.len() as i64)),
            (names, room) if room < names.len() => Err(ERANGE),
            (names, _) => memory::write(c.tid, list_at, &names).then_some(Return(names.len() as i64)).ok_or(EFAULT),
        }
    }
}
