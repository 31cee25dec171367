//! The file system that the simulated disks imitate.
use serde_json::Value;

/// The file system decides which states a power loss can leave. See `docs/disk-model.md`.
#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub enum FileSystem {
    #[default]
    Ext4,
    Btrfs,
}

impl FileSystem {
    pub fn name(self) -> &'static str {
        match self {
            FileSystem::Ext4 => "ext4",
            FileSystem::Btrfs => "btrfs",
        }
    }
    pub(super) fn read(value: &Value) -> Result<FileSystem, String> {
        let named = [FileSystem::Ext4, FileSystem::Btrfs].into_iter().find(|one| value == one.name());
        let found = named.or(value.is_null().then(FileSystem::default));
        found.ok_or_else(|| format!("file_system: expected ext4 or btrfs, found {value}"))
    }
}
