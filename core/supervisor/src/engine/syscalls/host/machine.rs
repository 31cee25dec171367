//! System calls that describe the hardware. Every node appears as a small machine with one CPU.
use super::system_files::{KERNEL_RELEASE, KERNEL_VERSION};
use crate::engine::Engine;
use crate::engine::clock::{NodeClock, SECOND};
use crate::engine::disk::handles::{mount_of, path_of};
use crate::engine::kernel::{memory, sys};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::zygote::view::memory_mounts;
use libc::*;

pub const MEMORY: u64 = 4 << 30;
const BLOCK: u64 = 4096;
const DISK_BLOCKS: u64 = (100 << 30) / BLOCK;

impl Engine {
    fn put(&self, c: Caller, address: u64, bytes: &[u8], answer: i64) -> Answer {
        if memory::write(c.tid, address, bytes) { Ok(Return(answer)) } else { Err(EFAULT) }
    }
    /// Reports a single CPU, which keeps Go and the JVM from spinning.
    pub(crate) fn sched_getaffinity(&mut self, c: Caller) -> Answer {
        match c.args {
            [pid, ..] if (pid as i32) < 0 => Err(ESRCH),
            [_, ..8, ..] => Err(EINVAL),
            [_, _, mask, ..] => self.put(c, mask, &1u64.to_le_bytes(), 8),
        }
    }
    pub(crate) fn sched_setaffinity(&mut self, c: Caller) -> Answer {
        let [id, _, mask_at, ..] = c.args;
        match memory::read_array::<1>(c.tid, mask_at).ok_or(EFAULT)? {
            _ if (id as i32) < 0 => Err(ESRCH),
            [mask] if mask & 1 == 0 => Err(EINVAL),
            _ => Ok(Return(0)),
        }
    }
    pub(crate) fn getcpu(&mut self, c: Caller) -> Answer {
        for address in c.args[..2].iter().filter(|address| **address != 0) {
            self.put(c, *address, &[0; 4], 0)?;
        }
        Ok(Return(0))
    }
    pub(crate) fn sysinfo(&mut self, c: Caller) -> Answer {
        let [info_at, ..] = c.args;
        let mut bytes = [0u8; 112];
        // The fields are uptime, total memory, free memory and the memory unit.
        for (at, word) in
            [(0, self.clock.shown(c.node, NodeClock::Monotonic) / SECOND), (32, MEMORY), (40, MEMORY / 2), (104, 1)]
        {
            bytes[at..at + 8].copy_from_slice(&word.to_le_bytes());
        }
        bytes[80..82].copy_from_slice(&100u16.to_le_bytes());
        self.put(c, info_at, &bytes, 0)
    }
    pub(crate) fn uname(&mut self, c: Caller) -> Answer {
        let [names_at, ..] = c.args;
        // `struct utsname` consists of six null-terminated strings of 65 bytes.
        let mut names = [[0u8; 65]; 6];
        let texts = ["Linux", self.hostname(c.node), KERNEL_RELEASE, KERNEL_VERSION, std::env::consts::ARCH, "(none)"];
        for (name, text) in names.iter_mut().zip(texts) {
            let length = text.len().min(64);
            name[..length].copy_from_slice(&text.as_bytes()[..length]);
        }
        self.put(c, names_at, names.as_flattened(), 0)
    }
    /// Reports fixed file system statistics, because the real free space depends on other host processes.
    pub(crate) fn statfs(&mut self, c: Caller) -> Answer {
        const EXT4: u64 = 0xef53;
        const ST_VALID: u64 = 0x20;
        let [path_or_number, buffer, ..] = c.args;
        let (file, _) = match c.number {
            SYS_statfs => self.file_at(c, AT_FDCWD, Some(path_or_number), 0)?,
            _ => self.file_at(c, path_or_number as i32, None, 0)?,
        };
        let (mut kind, mut blocks, mut flags) = (EXT4, [DISK_BLOCKS, DISK_BLOCKS / 2], 0);
        if self.container(c.node).is_some() {
            let (path, root) = (path_of(&file), self.root(c.node));
            let holds = |at: &str| root.open(at, O_PATH).is_ok_and(|top| mount_of(&top) == mount_of(&file));
            if let Some((_, memory)) = memory_mounts(&self.config.nodes[c.node - 1]).find(|(at, _)| holds(at)) {
                (kind, blocks) = (TMPFS_MAGIC as u64, [memory.size.unwrap_or(MEMORY / 2) / BLOCK; 2]);
            } else if path.starts_with("/sys/fs/cgroup") {
                (kind, blocks) = (CGROUP2_SUPER_MAGIC as u64, [0; 2]);
            } else if path.starts_with("/proc") {
                (kind, blocks) = (PROC_SUPER_MAGIC as u64, [0; 2]);
            }
            flags = ST_VALID | u64::from(sys::is_read_only(&file));
        }
        let fields = [kind, BLOCK, blocks[0], blocks[1], blocks[1], 6_553_600, 6_000_000, 0, 255, BLOCK, flags];
        let mut bytes = [0u8; 120];
        for (to, field) in bytes.chunks_mut(8).zip(fields) {
            to.copy_from_slice(&field.to_le_bytes());
        }
        self.put(c, buffer, &bytes, 0)
    }
}
