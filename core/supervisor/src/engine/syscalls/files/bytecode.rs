//! Makes Python's cached bytecode look the same in every checkout, and in every replay.
//!
//! Python uses a file in `__pycache__` only if its header has the modification time of its source. Sources show a fixed
//! time, as all files from before the run do, so an import gets a copy of the bytecode with that time.
//!
//! Python makes other system calls, and lays out its memory differently, when it loads a module from `__pycache__`. Any
//! import on the host may add a file there. Hiding all bytecode would make every start of a node several times slower,
//! so a run reports what it lacked, and its replays hide only that.
use crate::engine::Engine;
use crate::engine::collections::{VecMap, json_object};
use crate::engine::disk::FileId;
use crate::engine::disk::handles::{id_of, link_to, path_of};
use crate::engine::kernel::memory::u32_at;
use crate::engine::syscalls::Caller;
use crate::engine::syscalls::host::simulated_copy;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io::Read;
use std::os::unix::fs::MetadataExt;

const CACHE: &str = "__pycache__";
/// The offsets of the flags and of the source's time in the header of a bytecode file, and its size (PEP 552).
const FLAGS_AT: usize = 4;
const TIME_AT: usize = 8;
const HEADER_BYTES: usize = 16;

#[derive(Default)]
pub struct Bytecode {
    /// For each node and path of a bytecode file or a cache directory, whether it was absent at the node's first look.
    is_absent: VecMap<usize, BTreeMap<String, bool>>,
    /// The processes that have listed bytecode files, which an import never does.
    listers: BTreeSet<usize>,
    /// The threads whose latest `stat` was that of a source file. An import opens the bytecode next.
    examined_sources: VecMap<i32, FileId>,
}

impl Engine {
    /// Observes a `stat` of the caller. `source` is its file, if that is a Python source.
    pub(super) fn note_examined(&mut self, c: Caller, source: Option<FileId>) {
        let sources = &mut self.files.bytecode.examined_sources;
        match source {
            Some(source) => sources.insert(c.tid, source),
            None => sources.remove(&c.tid),
        };
    }

    /// Returns the source of the bytecode at `path`, if the caller opens that for an import. A program that copies the
    /// file examines the file itself, and must then get the same one.
    pub(crate) fn imported_source(&self, c: Caller, directory: i32, path: &[u8]) -> Option<File> {
        let examined = *self.files.bytecode.examined_sources.get(&c.tid)?;
        let source = self.locate(c, directory, &source_of(path)?, 0).ok()?;
        (id_of(&source.metadata().ok()?) == examined).then_some(source)
    }

    /// Returns the bytecode for an import, with the time that its source shows. Returns `None` if the real file serves.
    pub(super) fn bytecode_for_import(&mut self, c: Caller, directory: i32, path: &[u8]) -> Option<Result<File, i32>> {
        let Some(source) = self.imported_source(c, directory, path) else {
            return self.is_left_by_earlier_run(c, directory, path)?.then_some(Err(libc::ENOENT));
        };
        if self.is_in_image(c.node, &source) {
            return None;
        }
        let file = self.locate(c, directory, path, 0).ok()?;
        file.metadata().ok().filter(|data| data.is_file() && self.is_from_host(data))?;
        let mut bytes = std::fs::read(link_to(&file)).ok()?;
        if bytes.len() < HEADER_BYTES || u32_at(&bytes, FLAGS_AT) != 0 {
            return None; // it is validated by a hash
        }
        if is_outdated(&file, &source).ok()? {
            return Some(Err(libc::ENOENT));
        }
        let modified = self.files.inodes.of(&source.metadata().ok()?).times.modified;
        let shown = modified.map_or(self.time_of_old_files(), |(seconds, _)| seconds) as u32;
        bytes[TIME_AT..TIME_AT + 4].copy_from_slice(&shown.to_le_bytes());
        Some(simulated_copy(CACHE, &bytes, libc::O_RDONLY))
    }

    /// Returns whether an import opens bytecode that an earlier simulation has written, as below `PYTHONPYCACHEPREFIX`.
    /// It has the fixed time, which would suit every later source of the same size.
    fn is_left_by_earlier_run(&mut self, c: Caller, directory: i32, path: &[u8]) -> Option<bool> {
        self.files.bytecode.examined_sources.get(&c.tid).filter(|_| path.ends_with(b".pyc"))?;
        let file = self.locate(c, directory, path, 0).ok()?;
        file.metadata().ok().filter(|data| data.is_file() && self.is_from_host(data))?;
        let mut header = [0; HEADER_BYTES];
        File::open(link_to(&file)).ok()?.read_exact(&mut header).ok()?;
        Some(u32_at(&header, FLAGS_AT) == 0 && u32_at(&header, TIME_AT) == self.time_of_old_files() as u32)
    }

    /// Returns whether `path` is a bytecode file that the caller must not find. An outdated file counts as absent,
    /// because the next import on the host replaces it.
    pub(super) fn hides_bytecode(&mut self, c: Caller, directory: i32, path: &[u8]) -> bool {
        // A program that copies a directory opens the files that it has listed, and must find them.
        if self.files.bytecode.listers.contains(&c.process) {
            return false;
        }
        let Some(source) = source_of(path).filter(|_| !self.is_outside(c.node)) else { return false };
        let find = |path: &[u8]| self.locate(c, directory, path, 0).ok();
        let Some(source) = find(&source) else { return false };
        let file = find(path);
        let data = file.as_ref().and_then(|file| file.metadata().ok());
        let is_usable = file.is_some_and(|file| !is_outdated(&file, &source).unwrap_or(false));
        // A missing file gets its answer from here too, because the run's hash shows who answered a call.
        self.stays_absent(c.node, &String::from_utf8_lossy(path), is_usable)
            && data.is_none_or(|data| self.is_from_host(&data))
    }

    /// Removes a cache directory that the caller must not find from the `entries` of `directory`.
    pub(super) fn hide_cache(&mut self, c: Caller, directory: &File, entries: &mut Vec<(OsString, Option<Metadata>)>) {
        let has = |suffix: &[u8]| entries.iter().any(|(name, _)| name.as_encoded_bytes().ends_with(suffix));
        if has(b".pyc") && path_of(directory).ends_with(CACHE) {
            self.files.bytecode.listers.insert(c.process);
        }
        if self.is_outside(c.node) || !has(b".py") {
            return;
        }
        let exists = entries.iter().any(|(name, _)| name == CACHE);
        if self.stays_absent(c.node, &path_of(directory).join(CACHE).to_string_lossy(), exists) {
            entries.retain(|(name, data)| name != CACHE || !data.as_ref().is_some_and(|data| self.is_from_host(data)));
        }
    }

    /// Returns the report's field `absent_bytecode`.
    pub(crate) fn report_absent_bytecode(&self) -> Value {
        let absent = |paths: &BTreeMap<String, bool>| -> Value {
            paths.iter().filter(|(_, is_absent)| **is_absent).map(|(path, _)| path.as_str()).collect()
        };
        let nodes = self.files.bytecode.is_absent.iter();
        json_object(nodes.map(|(node, paths)| (self.world.nodes[*node].name.clone(), absent(paths))))
    }

    fn stays_absent(&mut self, node: usize, path: &str, exists: bool) -> bool {
        let is_absent = !exists || self.config.nodes[node - 1].absent_bytecode.contains(path);
        *self.files.bytecode.is_absent.entry(node).or_default().entry(path.into()).or_insert(is_absent)
    }

    /// Returns whether a file was created outside the simulation. What a node has written is never hidden.
    fn is_from_host(&mut self, data: &Metadata) -> bool {
        self.files.inodes.of(data).times.born.is_none()
    }
}

/// Returns `a/b.py` for `a/__pycache__/b.cpython-311.pyc`.
fn source_of(path: &[u8]) -> Option<Vec<u8>> {
    let path = path.strip_suffix(b".pyc")?;
    let (cache, name) = path.split_at(path.iter().rposition(|byte| *byte == b'/')?);
    let module = &name[1..name.iter().position(|byte| *byte == b'.')?];
    Some([cache.strip_suffix(CACHE.as_bytes())?, module, b".py"].concat())
}

/// Returns whether the header of a bytecode file (PEP 552) has another time or size than its source.
fn is_outdated(bytecode: &File, source: &File) -> std::io::Result<bool> {
    if !bytecode.metadata()?.is_file() {
        return Ok(false);
    }
    let mut header = [[0; 4]; 4];
    File::open(link_to(bytecode))?.read_exact(header.as_flattened_mut())?;
    let [_magic, flags, modified, size] = header.map(u32::from_le_bytes);
    let source = source.metadata()?;
    Ok(flags == 0 && (modified, size) != (source.mtime() as u32, source.len() as u32))
}
