//! Lets a JVM validate its class-data archives, which record the modification time and the size of each jar.
//!
//! Files normally have a fixed time, so that a history is the same on every machine. A jar shows its real time only to
//! a process that has opened an archive with that very time. The JVM thus accepts what it would accept on the host.
//!
//! A copy of the same jar may have another time. A run therefore reports the times that it has shown, and its replays
//! show them again as long as the contents of the jar and of the archives are the same.
use crate::engine::Engine;
use crate::engine::collections::VecMap;
use crate::engine::disk::FileId;
use crate::engine::disk::handles::{id_of, link_to, path_of};
use crate::engine::kernel::memory::u64_at;
use crate::engine::random::mix;
use crate::engine::syscalls::Caller;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::rc::Rc;

/// The first words of a static archive or AOT cache, of a dynamic archive, and of an AOT configuration.
const MAGIC_NUMBERS: [u32; 3] = [0xf00b_aba2, 0xf00b_aba8, 0xcafe_a07c];
const JAR_EXTENSIONS: [&str; 4] = ["jar", "war", "ear", "zip"];

/// A file, with the real time of its last change.
type Version = (FileId, i64, i64);

#[derive(Default)]
pub struct ClassData {
    /// The archives that each process with a JVM has opened.
    opened: VecMap<usize, Vec<Rc<Archive>>>,
    archives: VecMap<Version, Rc<Archive>>,
    jar_hashes: VecMap<Version, u64>,
    /// The times that jars have shown, by the node and a hash of the path and the contents. `None` is the fixed time.
    shown: BTreeMap<String, Option<i64>>,
}

struct Archive {
    hash: u64,
    /// Every size and time that may describe a jar. The format changes with each release of Java, but these two have
    /// always been adjacent words.
    stamps: Vec<(u32, u32)>,
}

impl Archive {
    fn of(bytes: &[u8]) -> Self {
        let stamp = |pair: &[u8]| Some((u32::try_from(u64_at(pair, 8)).ok()?, u32::try_from(u64_at(pair, 0)).ok()?));
        let mut stamps: Vec<_> = bytes.windows(16).step_by(8).filter_map(stamp).filter(|(size, _)| *size > 0).collect();
        stamps.sort_unstable();
        stamps.dedup();
        Archive { hash: hash(bytes), stamps }
    }
    fn has_size(&self, size: u32) -> bool {
        self.stamps.binary_search_by_key(&size, |(size, _)| *size).is_ok()
    }
    fn has_stamp(&self, size: u32, time: i64) -> bool {
        u32::try_from(time).is_ok_and(|time| self.stamps.binary_search(&(size, time)).is_ok())
    }
}

impl ClassData {
    /// Returns the contents of `file` if it is an archive.
    fn archive(&mut self, file: &File) -> Option<Rc<Archive>> {
        // Files in `/proc` and devices, which a read could change, have no size.
        let data = file.metadata().ok().filter(|data| data.is_file() && data.len() > 0)?;
        if let Some(known) = self.archives.get(&version(&data)) {
            return Some(known.clone());
        }
        let mut magic = [0; 4];
        File::open(link_to(file)).ok()?.read_exact(&mut magic).ok()?;
        if !MAGIC_NUMBERS.contains(&u32::from_le_bytes(magic)) {
            return None;
        }
        let archive = Rc::new(Archive::of(&std::fs::read(link_to(file)).ok()?));
        self.archives.insert(version(&data), archive.clone());
        Some(archive)
    }
}

impl Engine {
    /// Observes that the caller opens `path` for reading. An archive may have any name.
    pub(super) fn note_class_data(&mut self, c: Caller, directory: i32, path: &[u8]) {
        if path.ends_with(b"/libjvm.so") {
            self.files.class_data.opened.entry(c.process).or_default();
        }
        if !self.files.class_data.opened.contains_key(&c.process) {
            return;
        }
        let Ok(file) = self.locate(c, directory, path, 0) else { return };
        let archive = self.files.class_data.archive(&file);
        self.files.class_data.opened.entry(c.process).or_default().extend(archive);
    }

    /// Returns the time that a jar from before the run must show to the caller, unless that is the fixed time.
    pub(super) fn jar_time(&mut self, c: Caller, path: &[u8], file: &File, data: &Metadata) -> Option<i64> {
        let ClassData { opened, jar_hashes, shown, .. } = &mut self.files.class_data;
        let archives = opened.get(&c.process)?;
        let size = u32::try_from(data.len()).ok()?;
        // The file's own name decides, and not that of a link, because the cache compares the times of just these files.
        let is_jar = || path_of(file).extension().is_some_and(|own| JAR_EXTENSIONS.iter().any(|known| own == *known));
        if !(data.is_file() && archives.iter().any(|archive| archive.has_size(size)) && is_jar()) {
            return None;
        }
        let read_hash = || hash(&std::fs::read(link_to(file)).unwrap_or_default());
        let jar = hash(path) ^ *jar_hashes.entry(version(data)).or_insert_with(read_hash);
        let key = archives.iter().fold(jar, |key, archive| mix(key ^ archive.hash));
        let key = format!("{} {key:016x}", self.world.nodes[c.node].name);
        let real = archives.iter().any(|archive| archive.has_stamp(size, data.mtime())).then_some(data.mtime());
        let time = self.config.jar_times.get(&key).copied().unwrap_or(real);
        *shown.entry(key).or_insert(time)
    }

    /// Returns the report's field `jar_times`.
    pub(crate) fn report_jar_times(&self) -> Value {
        json!(self.files.class_data.shown)
    }
}

fn version(data: &Metadata) -> Version {
    (id_of(data), data.ctime(), data.ctime_nsec())
}

fn hash(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let rest = rest.iter().map(|byte| u64::from(*byte));
    words.iter().copied().map(u64::from_le_bytes).chain(rest).fold(bytes.len() as u64, |hash, word| mix(hash ^ word))
}
