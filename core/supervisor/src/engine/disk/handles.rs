//! Access to real files through descriptors, which may be `O_PATH` descriptors.
use super::FileId;
use super::{WHOLE, pages::PAGE};
use std::ffi::OsStr;
use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{Error, ErrorKind, Result};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

pub fn id_of(data: &Metadata) -> FileId {
    (data.dev(), data.ino())
}

/// Returns a path that leads to `file` while it is open, even if the file has no name.
pub fn link_to(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Returns the path of `file` as its node sees it.
pub fn path_of(file: &File) -> PathBuf {
    fs::read_link(link_to(file)).unwrap_or_default()
}

/// Opens an `O_PATH` descriptor, which needs no permissions and has no effect on the file.
pub fn pin(path: impl AsRef<Path>, flags: i32) -> Result<File> {
    File::options().read(true).custom_flags(libc::O_PATH | flags).open(path)
}

/// Reopens a regular file. If the file's permissions forbid that, relaxes them temporarily.
///
/// For example, a program may open a file for writing and then make the file read-only. The program can still write
/// through its descriptor, so the supervisor needs access too.
pub fn reopen(link: &Path, is_writable: bool) -> Result<File> {
    let open = || OpenOptions::new().read(true).write(is_writable).open(link);
    match open() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let permissions = fs::metadata(link)?.permissions();
            fs::set_permissions(link, Permissions::from_mode(permissions.mode() | 0o600))?;
            let file = open();
            fs::set_permissions(link, permissions)?;
            file
        }
        result => result,
    }
}

pub fn link_target(link: &File) -> Result<PathBuf> {
    let mut target = [0u8; libc::PATH_MAX as usize];
    // SAFETY: the path is null-terminated, and the call writes at most `target.len()` bytes.
    let length = unsafe { libc::readlinkat(link.as_raw_fd(), c"".as_ptr(), target.as_mut_ptr().cast(), target.len()) };
    let length = usize::try_from(length).map_err(|_| Error::last_os_error())?;
    Ok(OsStr::from_bytes(&target[..length]).into())
}

/// Returns the ID of the mount through which `file` was opened.
pub fn mount_of(file: &File) -> u64 {
    // SAFETY: `statx` consists of integers, the path is null-terminated, and `found` is valid for writes.
    unsafe {
        let mut found: libc::statx = std::mem::zeroed();
        libc::statx(file.as_raw_fd(), c"".as_ptr(), libc::AT_EMPTY_PATH, libc::STATX_MNT_ID, &mut found);
        found.stx_mnt_id
    }
}

/// Returns the magic number of the file system that holds `file`.
pub fn file_system_of(file: &File) -> i64 {
    // SAFETY: `statfs` consists of integers, and `found` is valid for writes.
    unsafe {
        let mut found: libc::statfs = std::mem::zeroed();
        libc::fstatfs(file.as_raw_fd(), &mut found);
        found.f_type
    }
}

/// Reads into `bytes` from offset `at`, and returns the number of bytes read. Zeros the part of `bytes` that lies past
/// the end of the file.
pub fn read_padded(file: &File, bytes: &mut [u8], at: u64) -> usize {
    let mut filled = 0;
    while filled < bytes.len() {
        match file.read_at(&mut bytes[filled..], at + filled as u64) {
            Ok(count @ 1..) => filled += count,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            _ => break,
        }
    }
    bytes[filled..].fill(0);
    filled
}

/// Returns ranges of at most `size` bytes that cover all data within `bytes`. `size` is a multiple of the page size.
///
/// Skipping holes matters because the preallocated logs of databases are large and mostly empty. The ranges are listed
/// before any is read, because on ext4, a preallocated page counts as data once the kernel has read ahead to it.
pub fn data_chunks(file: &File, bytes: Range<u64>, size: u64) -> Vec<Range<u64>> {
    let chunk_from = |from: u64| {
        let start = next_data(file, from).filter(|start| *start < bytes.end)?;
        Some(start..bytes.end.min(start - start % PAGE + size))
    };
    std::iter::successors(chunk_from(bytes.start), |chunk| chunk_from(chunk.end)).collect()
}

/// Keeps reads through `file` from turning further preallocated pages into data; see [`data_chunks`].
pub fn disable_read_ahead(file: &File) {
    // SAFETY: the call takes no pointers, and the file is open.
    unsafe { libc::posix_fadvise(file.as_raw_fd(), 0, 0, libc::POSIX_FADV_RANDOM) };
}

/// Returns the offset of the first data at or after `from`.
fn next_data(file: &File, from: u64) -> Option<u64> {
    // SAFETY: `lseek` takes no pointers, and the file is open.
    u64::try_from(unsafe { libc::lseek(file.as_raw_fd(), i64::try_from(from).ok()?, libc::SEEK_DATA) }).ok()
}

pub fn is_zero(bytes: &[u8]) -> bool {
    bytes.chunks(512).all(|chunk| *chunk == [0; 512][..chunk.len()])
}

/// Copies the contents of a file to an empty file, and leaves holes in place of blocks of zeros.
pub fn copy_sparse(source: &File, copy: &File) -> Result<()> {
    let mut block = vec![0; 1 << 16];
    for chunk in data_chunks(source, WHOLE, block.len() as u64) {
        let count = read_padded(source, &mut block, chunk.start);
        if !is_zero(&block) {
            copy.write_all_at(&block[..count], chunk.start)?;
        }
    }
    copy.set_len(source.metadata()?.len())
}
