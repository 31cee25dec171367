//! Counts the syncs of each process and file, so that the harness can tell a server's syncs from its neighbours'.
use crate::engine::Engine;
use crate::engine::syscalls::Caller;
use crate::engine::world::stream::Stage;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The syncs by process and file.
pub(super) type SyncCounts = BTreeMap<(usize, PathBuf), Count>;

pub(super) struct Count {
    syncs: u64,
    ports: BTreeSet<u16>,
}

impl Engine {
    pub(crate) fn count_sync(&mut self, c: Caller, file: &Path) {
        if self.disks.get(&c.node).is_none_or(|disk| disk.sync_counts.is_none()) {
            return;
        }
        let ports = self.served_ports(c.process);
        if let Some(counts) = self.disks.get_mut(&c.node).and_then(|disk| disk.sync_counts.as_mut()) {
            counts.entry((c.process, file.to_owned())).or_insert(Count { syncs: 0, ports }).syncs += 1;
        }
    }

    /// Handles the command `syncs`, which returns the counts since its previous use. Its first use begins the counting.
    pub(super) fn take_sync_counts(&mut self) -> Value {
        let mut entries = vec![];
        for (node, disk) in self.disks.iter_mut() {
            let node = &self.world.nodes[*node].name;
            for ((_, file), count) in disk.sync_counts.replace(SyncCounts::new()).unwrap_or_default() {
                let file = file.to_string_lossy();
                entries.push(json!({"node": node, "ports": count.ports, "file": file, "count": count.syncs}));
            }
        }
        entries.into()
    }

    /// Returns the TCP ports on which a process listens. A worker that was forked, and has not loaded another program,
    /// also serves the ports of its parent.
    fn served_ports(&self, process: usize) -> BTreeSet<u16> {
        let process = &self.processes[process];
        let streams = process.descriptors.values().filter_map(|descriptor| self.world.find_stream(descriptor.object));
        let listening = streams.filter(|stream| stream.stage == Stage::Listening && stream.socket.is_tcp());
        let mut ports: BTreeSet<u16> = listening.map(|stream| stream.socket.local.1).collect();
        if !process.has_executed && !process.is_main && self.processes[process.parent].node == process.node {
            ports.extend(self.served_ports(process.parent));
        }
        ports
    }
}
