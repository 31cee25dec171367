//! Faults that are triggered by an event, such as a sync or a rename. The node is paused when the event occurs, and
//! stays paused until the harness kills it, cuts its power or resumes it.
use super::pages::pages_of;
use super::{Activity, Disk, FileId, Scope};
use crate::engine::Engine;
use crate::engine::collections::{VecMap, json_object};
use crate::engine::triggers::{ACROSS_PAGES, DURING_SYNC};
use serde_json::{Value, json};
use std::ops::Range;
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
    /// `DuringSync`, if the sync writes several pages.
    SyncAcrossPages,
    /// `DuringSync`, if several files have unsynced data.
    SyncAcrossFiles,
}

const MOMENTS: [(&str, Moment); 9] = [
    ("before-sync", Moment::BeforeSync),
    ("during-sync", Moment::DuringSync),
    ("after-sync", Moment::AfterSync),
    ("before-rename", Moment::BeforeRename),
    ("after-rename", Moment::AfterRename),
    ("unsynced-send", Moment::UnsyncedSend),
    ("unsynced-reply", Moment::UnsyncedReply),
    ("sync-across-pages", Moment::SyncAcrossPages),
    ("sync-across-files", Moment::SyncAcrossFiles),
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
    /// The event that has last paused the node, unless it has lost power since.
    pub met: Option<Moment>,
    /// The changes of files that the node has made while it served.
    changes: u64,
    /// Counts how often each event has occurred on each file. Such a pair of an event and a file is called a *site*.
    ///
    /// Digits in file names are ignored, so `1.log` and `2.log` count as one file.
    visits: VecMap<Moment, VecMap<Vec<u8>, u64>>,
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
    pub fn count_change(&mut self) {
        self.aiming.changes += 1;
    }

    /// Returns the extra delay of each sync. The delay applies only while a fault waits for its trigger.
    pub fn aimed_delay(&self) -> u64 {
        self.aiming.waiting().map_or(0, |aim| aim.sync_delay)
    }

    /// Returns whether a sync in progress at `path` writes several pages.
    fn syncs_several_pages(&self, path: &Path) -> bool {
        let pages = |scope: &Scope| match scope {
            Scope::Everything => self.files_of_server().map(|(_, file)| file.pages.len()).sum(),
            Scope::Directory(_) => 0,
            Scope::File { id, bytes, .. } => {
                self.files.get(id).map_or(0, |file| file.pages.range(pages_of(bytes.clone())).count())
            }
        };
        self.syncs.iter().any(|sync| sync.path() == path && pages(&sync.scope) > 1)
    }

    /// Returns whether several files have unsynced data. `written` is a file that is about to have some.
    pub(super) fn has_several_dirty_files(&self, written: Option<FileId>) -> bool {
        let others = self.files.iter().filter(|(id, file)| Some(**id) != written && !file.pages.is_empty());
        others.count() + usize::from(written.is_some()) > 1
    }
}

impl Engine {
    /// Returns the field `disks` of the report.
    pub(crate) fn report_disk_events(&self) -> Value {
        let describe = |(node, disk): (&usize, &Disk)| {
            let count = |moment| disk.aiming.visits.get(&moment).map_or(0, |sites| sites.values().sum::<u64>());
            let counts = json!({
                "syncs": count(Moment::BeforeSync),
                "renames": count(Moment::BeforeRename),
                "changes": disk.aiming.changes,
            });
            (self.world.nodes[*node].name.clone(), counts)
        };
        json_object(self.disks.iter().map(describe))
    }

    /// Reports that the event `moment` occurred on the file `path`. Returns `true` if the event triggered a fault,
    /// which pauses `node`.
    pub(crate) fn reach(&mut self, node: usize, moment: Moment, path: &Path) -> bool {
        let is_point = matches!(moment, Moment::AfterSync | Moment::BeforeRename | Moment::AfterRename);
        if is_point && self.pass_point(node, MOMENTS[moment as usize].0, path, Activity::None) {
            return true;
        }
        let Some(disk) = self.disks.get_mut(&node) else { return false };
        let (is_rare, now) = (disk.aiming.visit(moment, path), self.clock.now());
        let is_met = |aim: &&Aim| aim.moment == moment && (is_rare || aim.selective_until <= now);
        let Some(fault) = disk.aiming.waiting().filter(is_met).map(|aim| aim.fault.clone()) else { return false };
        let name = disk.short_name(path);
        disk.aiming.met = Some(moment);
        for (other, disk) in self.disks.iter_mut() {
            if let Some(aim) = disk.aiming.aim.as_mut().filter(|aim| aim.fault == fault) {
                // The fault will be injected soon, so its other nodes may now pause at any site.
                aim.selective_until = 0;
                aim.hit = aim.hit.take().or_else(|| (*other == node).then(|| name.clone()));
            }
        }
        self.world.nodes[node].paused = true;
        true
    }

    /// Returns the event of a sync that is about to take effect. `written` is the range of a synchronous write.
    pub(crate) fn event_of_sync(&self, node: usize, path: &Path, written: Option<&Range<u64>>) -> &'static str {
        let is_across_pages = match written {
            Some(bytes) => pages_of(bytes.clone()).count() > 1,
            None => self.disks.get(&node).is_some_and(|disk| disk.syncs_several_pages(path)),
        };
        match is_across_pages {
            true => ACROSS_PAGES,
            false => DURING_SYNC,
        }
    }

    /// Like `reach`, for a sync that is about to take effect. `write` is the data of a synchronous write, which the
    /// disk has not recorded yet.
    pub(crate) fn reach_end_of_sync(&mut self, node: usize, path: &Path, write: Option<(FileId, Range<u64>)>) -> bool {
        let written = write.as_ref().map(|(_, bytes)| bytes);
        let kind = self.event_of_sync(node, path, written);
        let activity = written.map_or(Activity::Sync, |bytes| Activity::SyncedWrite(path, bytes.clone()));
        if self.pass_point(node, kind, path, activity) || self.reach(node, Moment::DuringSync, path) {
            return true;
        }
        let Some(disk) = self.disks.get(&node) else { return false };
        let Some(awaited) = disk.aiming.waiting().map(|aim| aim.moment) else { return false };
        let is_met = match awaited {
            Moment::SyncAcrossPages => kind == ACROSS_PAGES,
            Moment::SyncAcrossFiles => disk.has_several_dirty_files(write.map(|(id, _)| id)),
            _ => false,
        };
        is_met && self.reach(node, awaited, path)
    }

    /// Reports that node `from` has sent data over the network to node `to`.
    pub(crate) fn sent_between(&mut self, from: usize, to: usize) {
        self.end_start(from, to);
        if let Some(disk) = self.disks.get_mut(&from).filter(|_| from != to) {
            disk.last_message = disk.stamp;
        }
        let Some(disk) = self.disks.get(&from).filter(|disk| disk.aiming.waiting().is_some()) else { return };
        let written = disk.files.values().filter(|file| !file.pages.is_empty());
        let Some(file) = written.max_by_key(|file| file.last_stamp).filter(|_| from != to) else { return };
        let moment = if self.is_outside(to) { Moment::UnsyncedReply } else { Moment::UnsyncedSend };
        self.reach(from, moment, &file.path.clone());
    }
}
