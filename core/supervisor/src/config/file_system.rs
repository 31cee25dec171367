//! The file system that the simulated disks imitate.
use serde_json::Value;

/// The file system decides which states a power loss can leave. See `core/supervisor/README.md`.
#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub enum FileSystem {
    #[default]
    Ext4,
    /// Only what each sync promises for its own file. Weaker than ext4, XFS and btrfs.
    Unordered,
}

impl FileSystem {
    pub fn name(self) -> &'static str {
        match self {
            FileSystem::Ext4 => "ext4",
            FileSystem::Unordered => "unordered",
        }
    }
    pub(super) fn read(value: &Value) -> Result<FileSystem, String> {
        let named = [FileSystem::Ext4, FileSystem::Unordered].into_iter().find(|one| value == one.name());
        let found = named.or(value.is_null().then(FileSystem::default));
        found.ok_or_else(|| format!("file_system: expected ext4 or unordered, found {value}"))
    }
}
