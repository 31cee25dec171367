//! Simulated user and group IDs.
//!
//! The IDs do not depend on which host user runs the simulation. A program that starts as root can switch to any user.
//!
//! The real IDs on the host never change, so the real owner of a file does not reflect the simulated IDs. Instead, a
//! process sees itself as the owner of every file.
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::Engine;
use libc::*;

const UNCHANGED: u32 = u32::MAX;
const GROUPS_MAX: u64 = 65_536;

#[derive(Clone, Debug, PartialEq)]
pub struct Identity {
    /// The real, effective and saved user IDs.
    users: [u32; 3],
    /// The real, effective and saved group IDs.
    groups: [u32; 3],
    /// The supplementary groups, as the bytes of a `gid_t` array.
    others: Vec<u8>,
}

impl Identity {
    pub fn new((user, group): (u32, u32)) -> Self {
        Identity { users: [user; 3], groups: [group; 3], others: vec![] }
    }

    /// Applies a call of the `setuid` or `setgid` family.
    fn set(&mut self, number: i64, [a, b, c]: [u32; 3]) -> Result<(), i32> {
        let is_root = self.users[1] == 0;
        let is_user = matches!(number, SYS_setuid | SYS_setreuid | SYS_setresuid);
        let ids = if is_user { &mut self.users } else { &mut self.groups };
        let wanted = match number {
            SYS_setuid | SYS_setgid if a == UNCHANGED => return Err(EINVAL),
            SYS_setuid | SYS_setgid if is_root => [a; 3],
            SYS_setuid | SYS_setgid => [UNCHANGED, a, UNCHANGED],
            SYS_setreuid | SYS_setregid if a != UNCHANGED || ![UNCHANGED, ids[0]].contains(&b) => {
                [a, b, if b == UNCHANGED { ids[1] } else { b }]
            }
            SYS_setreuid | SYS_setregid => [a, b, UNCHANGED],
            _ => [a, b, c],
        };
        if !is_root && wanted.iter().any(|id| *id != UNCHANGED && !ids.contains(id)) {
            return Err(EPERM);
        }
        *ids = [0, 1, 2].map(|i| if wanted[i] == UNCHANGED { ids[i] } else { wanted[i] });
        Ok(())
    }
}

impl Engine {
    /// Returns the effective user and group IDs that a process sees.
    pub(crate) fn credentials_of(&self, process: usize) -> (u32, u32) {
        let identity = self.processes[process].identity.as_ref();
        identity.map_or_else(crate::engine::kernel::sys::effective_ids, |ids| (ids.users[1], ids.groups[1]))
    }

    pub(crate) fn get_ids(&mut self, c: Caller) -> Answer {
        let Some(identity) = &self.processes[c.process].identity else { return Ok(Kernel) };
        let ids = if matches!(c.number, SYS_getuid | SYS_geteuid | SYS_getresuid | SYS_setfsuid) {
            identity.users
        } else {
            identity.groups
        };
        match c.number {
            SYS_getuid | SYS_getgid => Ok(Return(ids[0].into())),
            SYS_getresuid | SYS_getresgid => {
                let is_written = (0..3).all(|i| memory::write(c.tid, c.args[i], &ids[i].to_le_bytes()));
                is_written.then_some(Return(0)).ok_or(EFAULT)
            }
            _ => Ok(Return(ids[1].into())),
        }
    }

    pub(crate) fn set_ids(&mut self, c: Caller) -> Answer {
        let Some(identity) = &mut self.processes[c.process].identity else { return Ok(Kernel) };
        identity.set(c.number, [0, 1, 2].map(|i| c.args[i] as u32)).map(|()| Return(0))
    }

    pub(crate) fn getgroups(&mut self, c: Caller) -> Answer {
        let Some(Identity { others, .. }) = &self.processes[c.process].identity else { return Ok(Kernel) };
        let (count, room) = (others.len() as i64 / 4, i64::from(c.args[0] as i32));
        match room {
            0 => Ok(Return(count)),
            _ if room < count => Err(EINVAL),
            _ => (count == 0 || memory::write(c.tid, c.args[1], others)).then_some(Return(count)).ok_or(EFAULT),
        }
    }

    pub(crate) fn setgroups(&mut self, c: Caller) -> Answer {
        let Some(identity) = &mut self.processes[c.process].identity else { return Ok(Kernel) };
        match u64::from(c.args[0] as u32) {
            _ if identity.users[1] != 0 => return Err(EPERM),
            count if count > GROUPS_MAX => return Err(EINVAL),
            count => identity.others = memory::read(c.tid, c.args[1], 4 * count as usize),
        }
        Ok(Return(0))
    }

    /// Handles the `chown` family, which checks its arguments but changes nothing.
    pub(crate) fn chown(&mut self, c: Caller) -> Answer {
        let Some(identity) = self.processes[c.process].identity.clone() else { return Ok(Kernel) };
        let a = c.args;
        let (directory, path, [user, group], flags) = match c.number {
            SYS_fchown => (a[0] as i32, None, [a[1], a[2]], 0),
            SYS_fchownat => (a[0] as i32, Some(a[1]), [a[2], a[3]], a[4] as i32),
            SYS_lchown => (AT_FDCWD, Some(a[0]), [a[1], a[2]], AT_SYMLINK_NOFOLLOW),
            _ => (AT_FDCWD, Some(a[0]), [a[1], a[2]], 0),
        };
        self.file_at(c, directory, path, flags)?;
        let (user, group) = (user as u32, group as u32);
        let is_own_group = [UNCHANGED, identity.groups[1]].contains(&group)
            || identity.others.chunks(4).any(|other| other == group.to_le_bytes());
        let is_allowed = identity.users[1] == 0 || [UNCHANGED, identity.users[1]].contains(&user) && is_own_group;
        is_allowed.then_some(Return(0)).ok_or(EPERM)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_can_drop_its_privileges_temporarily_or_for_good() {
        let mut identity = Identity::new((0, 0));
        assert_eq!(identity.set(SYS_setresuid, [UNCHANGED, 7, UNCHANGED]), Ok(()));
        assert_eq!(identity.set(SYS_setuid, [0, 0, 0]), Ok(()));
        assert_eq!(identity.set(SYS_setuid, [7, 0, 0]), Ok(()));
        assert_eq!(identity.users, [7; 3]);
        assert_eq!(identity.set(SYS_setuid, [0, 0, 0]), Err(EPERM));
        assert_eq!(identity.set(SYS_setgid, [7, 0, 0]), Err(EPERM));
    }
}
