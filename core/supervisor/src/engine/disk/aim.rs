//! Faults that are triggered by an event, such as a sync or a rename. The node is paused when the event occurs, and
//! stays paused until the harness kills it, cuts its power or resumes it.
use super::Disk;
use crate::engine::Engine;
use serde_json::{json, Value};
use std::collections::BTreeMap;
use std::path::Path;

/// The maximum number of sites to track for each kind of event. See `Aiming::visits`.
const SITES_MAX: usize = 1024;
/// A site (see `Aiming::visits`) is rare if some other site has at least `RARITY` times as many visits.
const RARITY: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Moment {
    BeforeSync,
    /// A sync is about to complete, but has not yet made any data durable.
    DuringSync,
    AfterSync,
    BeforeRename,
    AfterRename,
    /// The node had unsynced data on its disk when it sent a message to another node.
    UnsyncedSend,
    /// The node had unsynced data on its disk when it sent a message to a client.
    UnsyncedReply,
}

const MOMENTS: [(&str, Moment); 7] = [
    ("before-sync", Moment::BeforeSync),
    ("during-sync", Moment::DuringSync),
    ("after-sync", Moment::AfterSync),
    ("before-rename", Moment::BeforeRename),
    ("after-rename", Moment::AfterRename),
    ("unsynced-send", Moment::UnsyncedSend),
    ("unsynced-reply", Moment::UnsyncedReply),
];

impl Moment {
    pub fn read(name: &str) -> Result<Moment, String> {
        let found = MOMENTS.iter().find(|(known, _)| *known == name).map(|(_, moment)| *moment);
        found.ok_or_else(|| format!("unknown event {name:?}; expected one of {}", MOMENTS.map(|one| one.0).join(", ")))
    }
}

pub struct Aim {
    pub fault: String,
    pub moment: Moment,
    /// Until this time, only rare events can trigger the fault. See `Aiming::visits`.
    pub selective_until: u64,
    /// The time that is added to each sync. A longer sync leaves data unsynced for longer.
    pub sync_delay: u64,
    /// The file whose event triggered the fault.
    pub hit: Option<String>,
}

#[derive(Default)]
pub struct Aiming {
    pub aim: Option<Aim>,
    /// Counts how often each event has occurred on each file. Such a pair of an event and a file is called a *site*.
    ///
    /// Digits in file names are ignored, so `1.log` and `2.log` count as one file.
    visits: BTreeMap<Moment, BTreeMap<Vec<u8>, u64>>,
}

impl Aiming {
    /// Counts one occurrence of the event `moment` on the file `path`. Returns whether that combination is rare.
    fn visit(&mut self, moment: Moment, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().as_encoded_bytes();
        let site: Vec<u8> = name.iter().copied().filter(|byte| !byte.is_ascii_digit()).collect();
        let sites = self.visits.entry(moment).or_default();
        if sites.len() >= SITES_MAX && !sites.contains_key(&site) {
            return false;
        }
        let count = *sites.entry(site).and_modify(|count| *count += 1).or_insert(1);
        self.waiting().is_some() && self.visits[&moment].values().any(|other| *other >= count * RARITY)
    }
    fn waiting(&self) -> Option<&Aim> {
        self.aim.as_ref().filter(|aim| aim.hit.is_none())
    }
}

impl Disk {
    /// Returns the extra delay of each sync. The delay applies only while a fault waits for its trigger.
    pub fn aimed_delay(&self) -> u64 {
        self.aiming.waiting().map_or(0, |aim| aim.sync_delay)
    }
}

impl Engine {
    /// Returns the field `disks` of the report.
    pub(crate) fn report_disk_events(&self) -> Value {
        let describe = |(node, disk): (&usize, &Disk)| {
            let count = |moment| disk.aiming.visits.get(&moment).map_or(0, |sites| sites.values().sum::<u64>());
            let counts = json!({"syncs": count(Moment::BeforeSync), "renames": count(Moment::BeforeRename)});
            (self.world.nodes[*node].name.clone(), counts)
        };
        Value::Object(self.disks.iter().map(describe).collect())
    }

    /// Reports that the event `moment` occurred on the file `path`. Returns `true` if the event triggered a fault,
    /// which pauses `node`.
    pub(crate) fn reach(&mut self, node: usize, moment: Moment, path: &Path) -> bool {
        let Some(disk) = self.disks.get_mut(&node) else { return false };
        let (is_rare, now) = (disk.aiming.visit(moment, path), self.clock.now());
        let is_met = |aim: &&Aim| aim.moment == moment && (is_rare || aim.selective_until <= now);
        let Some(fault) = disk.aiming.waiting().filter(is_met).map(|aim| aim.fault.clone()) else { return false };
        let name = disk.short_name(path);
        for (other, disk) in &mut self.disks {
            if let Some(aim) = disk.aiming.aim.as_mut().filter(|aim| aim.fault == fault) {
                // The fault will be injected soon, so its other nodes may now pause at any site.
                aim.selective_until = 0;
                aim.hit = aim.hit.take().or_else(|| (*other == node).then(|| name.clone()));
            }
        }
        self.world.nodes[node].paused = true;
        true
    }

    /// Reports that node `from` has sent data over the network to node `to`.
    pub(crate) fn sent_between(&mut self, from: usize, to: usize) {
        let Some(disk) = self.disks.get(&from).filter(|disk| disk.aiming.waiting().is_some()) else { return };
        let written = disk.files.values().filter(|file| !file.pages.is_empty());
        let Some(file) = written.max_by_key(|file| file.last_stamp).filter(|_| from != to) else { return };
        let moment = if self.is_outside(to) { Moment::UnsyncedReply } else { Moment::UnsyncedSend };
        self.reach(from, moment, &file.path.clone());
    }
}
