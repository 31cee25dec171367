//! The evidence of a power loss: what each file lost.
use super::FileId;
use crate::config::FileSystem;
use crate::engine::collections::VecSet;
use serde_json::{Value, json};
use std::ops::Range;
use std::path::PathBuf;

/// The maximum number of files in the reply to the `power` command. The reply is stored in the history.
const FILES_MAX: usize = 16;
/// The maximum number of reverted directory operations in that reply.
const REVERTED_MAX: usize = 8;

/// What happened to the unsynced data of one file. The counts are in bytes.
#[derive(Default, Debug)]
pub struct DataLoss {
    /// The bytes that differ from what the program last saw. Includes `dropped` and `zeroed`.
    pub lost: u64,
    /// The bytes that were cut off the end of the file.
    pub dropped: u64,
    /// The bytes that now read as zeros.
    pub zeroed: u64,
    /// The unsynced bytes that survived.
    pub kept: u64,
    pub torn_pages: u64,
    /// The file's size when its data was last synced or written back.
    pub synced_size: u64,
    pub size_before: u64,
    pub size: u64,
    /// For each page that lost something without being cut off, the range from its first lost byte to its last.
    pub changed: Vec<Range<u64>>,
}

/// A change to a file's metadata that a power loss has reverted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Undone {
    Creation,
    Truncation,
    Rename,
    Removal,
}

impl Undone {
    fn name(self) -> &'static str {
        match self {
            Undone::Creation => "creation",
            Undone::Truncation => "truncation",
            Undone::Rename => "rename",
            Undone::Removal => "removal",
        }
    }
}

#[derive(Default, Debug)]
pub struct FileLoss {
    /// The file's name just before the power loss.
    pub name: String,
    pub is_directory: bool,
    /// False if the node created the file, and no sync of it has finished.
    pub was_ever_synced: bool,
    pub data: Option<DataLoss>,
    pub undone: VecSet<Undone>,
    /// The name that the file has again, if a rename was undone.
    pub old_name: Option<String>,
    /// The path of `name`, and then each earlier path that the file got back.
    pub paths: Vec<PathBuf>,
}

impl FileLoss {
    fn has_lost_something(&self) -> bool {
        let was_temporary = self.undone.contains(&Undone::Creation) && self.undone.contains(&Undone::Removal);
        !was_temporary && self.is_changed()
    }
    pub(super) fn is_changed(&self) -> bool {
        let has_lost_data = self.data.as_ref().is_some_and(|data| data.lost > 0 || data.size != data.size_before);
        has_lost_data || !self.undone.is_empty()
    }
    /// Orders the files by how likely their loss is to explain a failure, the likeliest first.
    fn rank(&self) -> u8 {
        let has_zeros = self.data.as_ref().is_some_and(|data| data.zeroed > 0);
        let is_gone = self.undone.contains(&Undone::Creation);
        if self.old_name.is_some() || (has_zeros && !is_gone) {
            0
        } else if !is_gone {
            1
        } else {
            2
        }
    }
    fn describe(&self) -> Value {
        let mut fields = self.data.as_ref().map_or(json!({}), |data| {
            json!({
                "lost_bytes": data.lost, "dropped_bytes": data.dropped, "zeroed_bytes": data.zeroed,
                "kept_bytes": data.kept, "torn_pages": data.torn_pages,
                "synced_size": data.synced_size, "size_before": data.size_before, "size": data.size,
            })
        });
        fields["file"] = json!(self.name);
        match self.is_directory {
            true => fields["directory"] = json!(true),
            false => fields["ever_synced"] = json!(self.was_ever_synced),
        }
        if !self.undone.is_empty() {
            fields["undone"] = self.undone.iter().map(|undone| undone.name()).collect();
        }
        if let Some(old_name) = &self.old_name {
            fields["old_name"] = json!(old_name);
        }
        fields
    }
}

#[derive(Default, Debug)]
pub struct Loss {
    /// The files that had unsynced changes. Those with unsynced data come first, the most recently dirtied first.
    pub files: Vec<FileLoss>,
    /// A description of each lost directory change, such as a rename.
    pub lost_names: Vec<String>,
    pub kept_names: usize,
    /// Whether the power loss kept a journal entry but discarded an earlier one. Never true on ext4.
    pub is_reordered: bool,
    /// The files that the power loss deleted or recreated. See [`super::journal::Reverter::replaced`].
    pub replaced: Vec<(FileId, Option<FileId>)>,
}

impl Loss {
    /// Returns the reply to the `power` command.
    pub fn describe(&self, file_system: FileSystem) -> Value {
        let data = || self.files.iter().filter_map(|file| file.data.as_ref());
        let mut damaged: Vec<&FileLoss> = self.files.iter().filter(|file| file.has_lost_something()).collect();
        damaged.sort_by_key(|file| file.rank());
        // A lost rename explains many failures, so it must not be crowded out by temporary files.
        let (renames, others): (Vec<_>, Vec<_>) = self.lost_names.iter().partition(|name| name.starts_with("rename "));
        json!({
            "file_system": file_system.name(),
            "bytes": data().map(|data| data.lost).sum::<u64>(),
            "kept_bytes": data().map(|data| data.kept).sum::<u64>(),
            "torn_pages": data().map(|data| data.torn_pages).sum::<u64>(),
            "names": self.lost_names.len(),
            "kept_names": self.kept_names,
            "reordered": self.is_reordered,
            "files": Value::from_iter(damaged.iter().take(FILES_MAX).map(|file| file.describe())),
            "more_files": damaged.len().saturating_sub(FILES_MAX),
            "reverted": Value::from_iter(renames.into_iter().chain(others).take(REVERTED_MAX).cloned()),
        })
    }
}
