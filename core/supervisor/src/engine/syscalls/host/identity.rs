//! Simulated user and group IDs.
//!
//! The IDs do not depend on which host user runs the simulation, and the real IDs on the host never change.
use super::capabilities::{Capabilities, Capability};
use crate::config::{Container, DEFAULT_CAPABILITIES};
use crate::engine::Engine;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use libc::*;

/// The argument that leaves an ID as it is.
pub const UNCHANGED: u32 = u32::MAX;
const GROUPS_MAX: u64 = 65_536;

#[derive(Clone, Debug, PartialEq)]
pub struct Identity {
    /// The real, effective, saved and file system user IDs.
    users: [u32; 4],
    /// The real, effective, saved and file system group IDs.
    groups: [u32; 4],
    /// The supplementary groups.
    others: Vec<u32>,
    pub(super) capabilities: Capabilities,
}

impl Identity {
    /// Returns the identity with which a program is launched.
    pub fn new((user, group): (u32, u32), container: Option<&Container>) -> Self {
        let (mut others, capabilities) = match container {
            Some(it) => ([&[group], &it.groups[..]].concat(), Capabilities::new(it.capabilities, it.no_new_privileges)),
            None => (vec![], Capabilities::new(DEFAULT_CAPABILITIES, true)),
        };
        others.sort_unstable();
        others.dedup();
        Identity { users: [user; 4], groups: [group; 4], others, capabilities }.after_loading(None, None)
    }

    /// Returns the identity with which a new program runs. The arguments are the owner of a set-user-ID program, and
    /// the group of a set-group-ID program.
    pub fn after_loading(mut self, user: Option<u32>, group: Option<u32>) -> Self {
        let is_honoured = !self.capabilities.no_new_privileges;
        for (ids, granted) in [(&mut self.users, user), (&mut self.groups, group)] {
            let effective = granted.filter(|_| is_honoured).unwrap_or(ids[1]);
            ids[1..].fill(effective);
        }
        let changes_ids = self.users[0] != self.users[1] || self.groups[0] != self.groups[1];
        self.capabilities.load_program([self.users[0], self.users[1]], changes_ids);
        self
    }

    /// Returns the identity for which `access` checks permissions: that of the real IDs.
    pub fn real(&self) -> Self {
        let mut real = Identity { users: [self.users[0]; 4], groups: [self.groups[0]; 4], ..self.clone() };
        real.capabilities.change_user(self.users, real.users);
        real
    }

    pub fn has(&self, capability: Capability) -> bool {
        self.capabilities.has(capability)
    }
    /// Returns the user and the group that own new files, and whose permissions apply.
    pub fn for_files(&self) -> (u32, u32) {
        (self.users[3], self.groups[3])
    }
    pub fn is_in_group(&self, group: u32) -> bool {
        group == self.groups[3] || self.others.contains(&group)
    }
    pub fn may_signal(&self, receiver: &Identity) -> bool {
        self.has(Capability::Kill) || [0, 2].iter().any(|place| self.users[..2].contains(&receiver.users[*place]))
    }

    /// Returns the lines `Uid`, `Gid` and `Groups` of `/proc/PID/status`.
    pub(super) fn status(&self) -> String {
        let [users, groups] = [self.users, self.groups].map(|ids| ids.map(|id| id.to_string()).join("\t"));
        let others: String = self.others.iter().map(|group| format!("{group} ")).collect();
        format!("Uid:\t{users}\nGid:\t{groups}\nGroups:\t{others}\n")
    }

    /// Applies a call of the `setuid` or `setgid` family, and returns its result.
    fn set(&mut self, number: i64, [a, b, c]: [u32; 3]) -> Result<u32, i32> {
        let is_user = matches!(number, SYS_setuid | SYS_setreuid | SYS_setresuid | SYS_setfsuid);
        let (is_privileged, before) =
            (self.has(if is_user { Capability::Setuid } else { Capability::Setgid }), self.users);
        let ids = if is_user { &mut self.users } else { &mut self.groups };
        let is_allowed = |id: &u32| is_privileged || *id == UNCHANGED || ids[..3].contains(id);
        let mut result = 0;
        let wanted = match number {
            // These calls return the previous ID, and report no error.
            SYS_setfsuid | SYS_setfsgid => {
                result = ids[3];
                [UNCHANGED, UNCHANGED, UNCHANGED, if a != UNCHANGED && is_allowed(&a) { a } else { ids[3] }]
            }
            SYS_setuid | SYS_setgid if a == UNCHANGED => return Err(EINVAL),
            SYS_setuid | SYS_setgid if is_privileged => [a; 4],
            SYS_setuid | SYS_setgid => [UNCHANGED, a, UNCHANGED, a],
            SYS_setreuid | SYS_setregid if a != UNCHANGED || ![UNCHANGED, ids[0]].contains(&b) => {
                [a, b, if b == UNCHANGED { ids[1] } else { b }, b]
            }
            SYS_setreuid | SYS_setregid => [a, b, UNCHANGED, b],
            _ => [a, b, c, b],
        };
        if !wanted[..3].iter().all(is_allowed) {
            return Err(EPERM);
        }
        *ids = [0, 1, 2, 3].map(|i| if wanted[i] == UNCHANGED { ids[i] } else { wanted[i] });
        self.capabilities.change_user(before, self.users);
        Ok(result)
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
        let is_user = matches!(c.number, SYS_getuid | SYS_geteuid | SYS_getresuid);
        let ids = if is_user { identity.users } else { identity.groups };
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
        identity.set(c.number, [0, 1, 2].map(|i| c.args[i] as u32)).map(|result| Return(result.into()))
    }

    pub(crate) fn getgroups(&mut self, c: Caller) -> Answer {
        let [size, list_at, ..] = c.args;
        let Some(Identity { others, .. }) = &self.processes[c.process].identity else { return Ok(Kernel) };
        let (count, room) = (others.len() as i64, i64::from(size as i32));
        let bytes: Vec<u8> = others.iter().flat_map(|group| group.to_le_bytes()).collect();
        match room {
            0 => Ok(Return(count)),
            _ if room < count => Err(EINVAL),
            _ => memory::write(c.tid, list_at, &bytes).then_some(Return(count)).ok_or(EFAULT),
        }
    }

    pub(crate) fn setgroups(&mut self, c: Caller) -> Answer {
        let [size, list_at, ..] = c.args;
        let Some(identity) = &mut self.processes[c.process].identity else { return Ok(Kernel) };
        let bytes = match u64::from(size as u32) {
            _ if !identity.has(Capability::Setgid) => return Err(EPERM),
            count if count > GROUPS_MAX => return Err(EINVAL),
            count => memory::read(c.tid, list_at, 4 * count as usize),
        };
        identity.others = bytes.chunks(4).map(|group| memory::u32_at(group, 0)).collect();
        identity.others.sort_unstable();
        Ok(Return(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_can_drop_its_privileges_temporarily_or_for_good() {
        let mut identity = Identity::new((0, 0), None);
        assert_eq!(identity.set(SYS_setresuid, [UNCHANGED, 7, UNCHANGED]), Ok(0));
        assert_eq!(identity.set(SYS_setuid, [0, 0, 0]), Ok(0));
        assert_eq!(identity.set(SYS_setuid, [7, 0, 0]), Ok(0));
        assert_eq!(identity.users, [7; 4]);
        assert_eq!(identity.set(SYS_setuid, [0, 0, 0]), Err(EPERM));
        assert_eq!(identity.set(SYS_setgid, [7, 0, 0]), Err(EPERM));
    }
}
