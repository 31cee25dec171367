//! Directory listings, in an order that does not depend on the host: shorter names first, then bytewise.
use super::paths::descriptor_link;
use super::stat::synthetic_number;
use crate::engine::Engine;
use crate::engine::disk::Listing;
use crate::engine::disk::handles::{link_to, pin};
use crate::engine::kernel::{memory, sys::errno};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use libc::*;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::MetadataExt;

impl Engine {
    /// Handles `getdents` and `getdents64`. The directory is read once, and again after each rewind.
    pub(crate) fn list_directory(&mut self, c: Caller) -> Answer {
        let [number, entries_at, room, ..] = c.args;
        let (number, room) = (number as i32, (room as u32 as usize).min(memory::TRANSFER_MAX));
        let Some(file) = self.open_file(c, number).filter(|file| file.is_directory && file.flags & O_PATH == 0) else {
            return Ok(Kernel);
        };
        let Listing { entries, position } = &mut *file.listing.borrow_mut();
        if entries.is_empty() {
            *entries = self.read_entries(c, number).map_err(errno)?;
        }
        let (mut bytes, mut next) = (vec![], *position);
        for (name, inode, kind) in entries.iter().skip(*position) {
            // A record holds the inode number, the next position, its own length, the type and the name.
            let length = (20 + name.len()).next_multiple_of(8);
            let (start, end) = (bytes.len(), bytes.len() + length);
            match end > room {
                true if bytes.is_empty() => return Err(EINVAL),
                true => break,
                false => next += 1,
            }
            bytes.extend(memory::pair(*inode, next as u64));
            bytes.extend((length as u16).to_le_bytes());
            bytes.extend((c.number == SYS_getdents64).then_some(0));
            bytes.extend(name.as_encoded_bytes());
            bytes.resize(end, 0);
            bytes[if c.number == SYS_getdents64 { start + 18 } else { end - 1 }] = *kind;
        }
        if !memory::write(c.tid, entries_at, &bytes) {
            return Err(EFAULT);
        }
        *position = next;
        Ok(Return(bytes.len() as i64))
    }

    fn read_entries(&mut self, c: Caller, number: i32) -> std::io::Result<Vec<(OsString, u64, u8)>> {
        let directory = pin(descriptor_link(c, number), 0)?;
        let own = directory.metadata()?;
        if own.nlink() == 0 {
            return Err(std::io::Error::from_raw_os_error(ENOENT));
        }
        let found = fs::read_dir(link_to(&directory))?.flatten();
        let mut found: Vec<_> = found.map(|entry| (entry.file_name(), entry.metadata().ok())).collect();
        self.hide_cache(c, &directory, &mut found);
        found.sort_by(|(first, _), (second, _)| (first.len(), first).cmp(&(second.len(), second)));
        let parent = self.locate(c, number, b"..", 0).ok().and_then(|parent| parent.metadata().ok());

        let inodes = &mut self.files.inodes;
        let is_synthetic = inodes.is_synthetic(&directory, &own);
        let entries = [(".".into(), Some(own)), ("..".into(), parent)].into_iter().chain(found);
        let describe = |(name, data): (OsString, Option<fs::Metadata>)| {
            let kind = data.as_ref().map_or(DT_UNKNOWN, |data| (data.mode() >> 12) as u8);
            let inode = data.filter(|_| !is_synthetic).map(|data| inodes.number(c.node, &data));
            let inode = inode.unwrap_or_else(|| synthetic_number(&name));
            (name, inode, kind)
        };
        Ok(entries.map(describe).collect())
    }

    /// Handles `lseek`, which `rewinddir` and `seekdir` use to move within a directory listing.
    pub(crate) fn seek(&mut self, c: Caller) -> Answer {
        let [number, offset, whence, ..] = c.args;
        let (offset, whence) = (offset as i64, whence as i32);
        let file = match self.processes[c.process].files.get(&(number as i32)) {
            Some(Some(file)) if file.is_directory => file,
            _ => return Ok(Kernel),
        };
        let mut listing = file.listing.borrow_mut();
        let position = match whence {
            SEEK_SET => offset,
            SEEK_CUR => offset.saturating_add(listing.position as i64),
            _ => return Err(EINVAL),
        };
        listing.position = position.try_into().map_err(|_| EINVAL)?;
        if position == 0 {
            listing.entries.clear();
        }
        Ok(Return(position))
    }
}
