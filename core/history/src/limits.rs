//! Limits on input size. Readers reject oversized input before allocating memory for it.

/// The maximum size of one event or line in a text format.
pub const EVENT_BYTES_MAX: usize = 64 << 20;

/// The maximum size of one value in an Arrow stream, equal to the largest response that a client accepts.
pub const CELL_BYTES_MAX: usize = 256 << 20;

/// The maximum size of a file that is read entirely into memory.
pub const WHOLE_BYTES_MAX: usize = 1 << 30;

pub fn exceeded(what: &str, limit: usize) -> String {
    format!("{what} is larger than the limit of {} MiB", limit >> 20)
}
