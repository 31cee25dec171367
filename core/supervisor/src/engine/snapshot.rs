//! Copying of directories at a given virtual time. The copy is consistent, because no program runs meanwhile.
use super::clock::START;
use super::disk::handles::copy_sparse;
use super::{Ending, Engine};
use std::fs::{self, File};
use std::io::Result;
use std::os::unix::fs::symlink;
use std::path::Path;

impl Engine {
    /// Copies the directories in the configuration's `copy` field, once the virtual clock has reached the requested
    /// time.
    pub(super) fn copy_folders(&mut self) {
        let now = self.clock.now();
        let Some(copy) = self.config.copy.take_if(|copy| START + copy.at_ns <= now) else { return };
        for (from, to) in &copy.folders {
            if let Err(error) = copy_tree(&Path::new(&self.config.directory).join(from), Path::new(to)) {
                self.ending = Some(Ending::Stuck(format!("cannot copy {from} to {to}: {error}")));
            }
        }
    }
}

/// Recursively copies directories, files and symbolic links. Sockets and pipes hold no data and are skipped.
fn copy_tree(from: &Path, to: &Path) -> Result<()> {
    let data = fs::symlink_metadata(from)?;
    if data.is_symlink() {
        return symlink(fs::read_link(from)?, to);
    }
    if data.is_dir() {
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy_tree(&from.join(&name), &to.join(&name))?;
        }
    } else if data.is_file() {
        copy_sparse(&File::open(from)?, &File::create(to)?)?;
    } else {
        return Ok(());
    }
    fs::set_permissions(to, data.permissions())
}
