//! The disk log, which holds what the nodes did to their files, with the written bytes. Only the replay of a failed run
//! asks for it. Logging reads files and changes nothing, so the history is the same.
//!
//! Each entry is a line of JSON, which is followed by `data` raw bytes if it has that field. All entries have `ns`,
//! `node`, `event` and `file`, which is the name that the file has at that time.
//!
//! | `event` | further fields |
//! | --- | --- |
//! | `open`, `create`, `link`, `remove` | |
//! | `write` | `offset`, `size`, and `mapped` if the write consists of stores that were found only now. |
//! | `resize` | `size` and `old_size`. |
//! | `rename`, `exchange` | `to`. |
//! | `begin-sync`, `sync` | `id`, which pairs them, `directory`, and `offset` and `size` if they cover only a part. |
//! | `loss` | A power loss has changed the file. `size` is null if the name is gone. `ranges` lists the changed bytes. |
//! | `content` | `offset` and `size` of a part of the file of the preceding `loss`. Holes are left out. |
//! | `limit` | No later entry has data. |
//!
//! Without a simulated disk, a sync has no `begin-sync`, and a writable mapping is logged as one empty, mapped write.
//! A call that failed has the field `error`, which is its errno.
use super::handles::{data_chunks, disable_read_ahead, is_zero, link_to, read_padded, reopen};
use super::loss::Loss;
use super::pages::CHUNK;
use super::{Disk, Scope, Sync, WHOLE};
use crate::engine::Engine;
use crate::engine::clock::{Clock, START};
use crate::engine::kernel::root::Root;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::rc::Rc;

/// The limit on the logged data of all nodes. The log is a temporary file, which may be in memory.
const DATA_BYTES_MAX: u64 = 512 << 20;

struct LogFile {
    file: BufWriter<File>,
    clock: Clock,
    data_bytes: u64,
}

/// One node's access to the log.
pub(super) struct CallLog {
    node: String,
    file: Rc<RefCell<LogFile>>,
}

impl Engine {
    /// Begins the log. A node without a simulated disk gets one that only tells which files are logged.
    pub(crate) fn start_disk_log(&mut self, path: &str) -> std::io::Result<()> {
        let file = BufWriter::with_capacity(1 << 16, File::create(path)?);
        let file = Rc::new(RefCell::new(LogFile { file, clock: self.clock, data_bytes: 0 }));
        for (number, node) in (1..).zip(&self.config.nodes) {
            let log = Some(CallLog { node: node.name.clone(), file: file.clone() });
            if let Some(disk) = self.disks.get_mut(&number) {
                disk.log = log;
            } else if !node.watched.is_empty() {
                let disk = Disk::of(node.watched.clone(), self.config.file_system);
                self.watched_disks.insert(number, Disk { log, ..disk });
            }
        }
        Ok(())
    }
    /// Returns the disk through which a node's calls are logged, if they are.
    pub(crate) fn logged_disk(&self, node: usize) -> Option<&Disk> {
        self.disks.get(&node).or(self.watched_disks.get(&node)).filter(|disk| disk.is_logged())
    }
}

impl Disk {
    pub(super) fn is_logged(&self) -> bool {
        self.log.is_some()
    }
    /// Logs an event without data. `fields` returns a JSON object.
    pub fn log_event(&self, event: &str, path: &Path, fields: impl FnOnce() -> Value) {
        if self.is_logged() {
            self.log_entry(event, path, fields(), &[]);
        }
    }
    /// Logs an event together with the range `bytes` of `file`. Zeros are left out.
    pub fn log_bytes(&self, event: &str, path: &Path, file: &File, bytes: Range<u64>, is_mapped: bool) {
        let Some(log) = &self.log else { return };
        let size = bytes.end - bytes.start;
        let logged_before = log.file.borrow().data_bytes;
        let fits = logged_before + size < DATA_BYTES_MAX;
        let mut data = vec![0; if fits { size as usize } else { 0 }];
        read_padded(file, &mut data, bytes.start);
        if is_zero(&data) {
            data.clear();
        }
        if !fits && logged_before < DATA_BYTES_MAX {
            self.log_event("limit", path, || json!({}));
        }
        log.file.borrow_mut().data_bytes = if fits { logged_before + data.len() as u64 } else { DATA_BYTES_MAX };
        self.log_entry(event, path, json!({"offset": bytes.start, "size": size, "mapped": is_mapped}), &data);
    }
    fn log_entry(&self, event: &str, path: &Path, mut fields: Value, data: &[u8]) {
        let Some(CallLog { node, file }) = &self.log else { return };
        let mut log = file.borrow_mut();
        fields["ns"] = json!(log.clock.now() - START);
        fields["node"] = json!(node);
        fields["event"] = json!(event);
        fields["file"] = json!(self.short_name(path));
        if !data.is_empty() {
            fields["data"] = json!(data.len());
        }
        // A failure to write the log must not end the run.
        let _ = writeln!(log.file, "{fields}").and_then(|()| log.file.write_all(data));
    }

    pub(super) fn log_sync(&self, event: &str, sync: &Sync) {
        self.log_event(event, sync.path(), || match &sync.scope {
            Scope::File { bytes, .. } if *bytes != WHOLE => {
                json!({"id": sync.stamp, "directory": false, "offset": bytes.start, "size": bytes.end - bytes.start})
            }
            scope => json!({"id": sync.stamp, "directory": matches!(scope, Scope::Directory(_))}),
        });
    }

    /// Logs what a power loss has left under each name that it affected.
    pub(super) fn log_loss(&self, root: &Root, loss: &Loss) {
        for lost in loss.files.iter().filter(|lost| self.is_logged() && lost.is_changed()) {
            let ranges = lost.data.iter().flat_map(|data| &data.changed).map(|range| [range.start, range.end]);
            let ranges = Value::from_iter(ranges);
            for (place, path) in lost.paths.iter().enumerate() {
                // The data belongs to the name that the file has now.
                let is_current = place + 1 == lost.paths.len();
                self.log_remains(root, path, if is_current { ranges.clone() } else { json!([]) });
            }
        }
    }
    fn log_remains(&self, root: &Root, path: &Path, ranges: Value) {
        let pinned = root.open(path.as_os_str().as_bytes(), libc::O_PATH).ok();
        let data = pinned.as_ref().and_then(|pinned| pinned.metadata().ok());
        let size = data.as_ref().map(|data| data.len());
        let is_directory = data.as_ref().is_some_and(|data| data.is_dir());
        self.log_event("loss", path, || json!({"size": size, "ranges": ranges, "directory": is_directory}));
        let regular = pinned.filter(|_| data.is_some_and(|data| data.is_file()));
        let Some((file, size)) = regular.and_then(|pinned| reopen(&link_to(&pinned), false).ok()).zip(size) else {
            return;
        };
        disable_read_ahead(&file);
        for chunk in data_chunks(&file, 0..size, CHUNK) {
            self.log_bytes("content", path, &file, chunk, false);
        }
    }
}
