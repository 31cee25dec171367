//! The disks of all nodes, and the syncs of volumes that several nodes mount.
use super::{Disk, Scope, Sync};
use crate::config::{Config, MountSource, Node};
use crate::engine::Engine;
use crate::engine::collections::VecMap;
use std::path::{Path, PathBuf};

/// A directory that is also on another node's disk.
pub struct Share {
    /// The directory as this disk's node sees it.
    at: PathBuf,
    other_node: usize,
}

/// Returns the mount point and the host directory of each volume on a node's disk.
fn volumes(node: &Node) -> impl Iterator<Item = (&Path, &Path)> {
    node.mounts.iter().filter_map(|mount| match &mount.source {
        MountSource::Host { path, .. } if node.disk.contains(&mount.at) => Some((mount.at.as_ref(), path.as_ref())),
        _ => None,
    })
}

/// Returns the disk of each node that has one, by the node's number.
pub fn disks_of(config: &Config) -> VecMap<usize, Disk> {
    let nodes = || (1..).zip(&config.nodes).filter(|(_, node)| !node.disk.is_empty());
    let disk = |(number, node): (usize, &Node)| {
        let mut disk = Disk::of(node.disk.clone(), config.file_system);
        disk.temporary = node.temporary_directories().map(PathBuf::from).collect();
        for (at, own) in volumes(node) {
            let overlaps = |other| volumes(other).any(|(_, path)| path.starts_with(own) || own.starts_with(path));
            let others = nodes().filter(|(other_node, other)| *other_node != number && overlaps(other));
            disk.shares.extend(others.map(|(other_node, _)| Share { at: at.into(), other_node }));
        }
        (number, disk)
    };
    nodes().map(disk).collect()
}

impl Engine {
    /// Completes a sync on `node`. In a shared volume, the sync also covers the changes that other nodes have made.
    pub(crate) fn finish_sync(&mut self, node: usize, sync: Sync) {
        let Some(disk) = self.disks.get_mut(&node) else { return };
        let is_covered = |share: &&Share| matches!(sync.scope, Scope::Everything) || sync.path().starts_with(&share.at);
        let others: Vec<usize> = disk.shares.iter().filter(is_covered).map(|share| share.other_node).collect();
        let scope = (!others.is_empty()).then(|| sync.scope.clone());
        disk.finish_sync(sync);
        for other in others {
            if let Some((disk, scope)) = self.disks.get_mut(&other).zip(scope.clone()) {
                // The other node may know the file by another path, so no entry can be left out.
                let sync = disk.begin_sync(scope);
                disk.commit_all(sync.stamp);
                disk.finish_sync(sync);
            }
        }
    }
}
