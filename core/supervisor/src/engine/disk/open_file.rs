//! The supervisor's state for a program's open regular file or directory.
use super::FileId;
use std::cell::{Cell, RefCell};
use std::ffi::OsString;
use std::fs::File;
use std::path::PathBuf;
use std::rc::Rc;

pub struct OpenFile {
    pub id: FileId,
    pub is_directory: bool,
    pub is_on_disk: bool,
    /// The flags with which the file was opened.
    pub flags: i32,
    /// The file's path, as the node sees it, when the supervisor first saw the descriptor.
    pub path: PathBuf,
    /// A readable descriptor for the file, and the descriptor's entry in `/proc/TID/fdinfo`. The supervisor keeps this
    /// pair open only for the most recent files.
    pub handles: RefCell<Option<Rc<(File, File)>>>,
    /// The write-back error that the next sync through this descriptor reports.
    pub error: Cell<Option<i32>>,
    pub listing: RefCell<Listing>,
}

/// The progress of a program that reads a directory.
#[derive(Default)]
pub struct Listing {
    /// The name, inode number and type of each entry. Empty until the program reads, and again after it rewinds.
    pub entries: Vec<(OsString, u64, u8)>,
    pub position: usize,
}
