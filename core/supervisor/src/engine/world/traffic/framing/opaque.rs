//! A protocol whose messages cannot be told apart, such as TLS. Only the pattern of reads and writes is known.
//!
//! Each burst of a client's writes is a request, and a server's write answers all that it has read. A burst may hold
//! more requests, so a further write of the server is an answer too if the client made a further write, or if the
//! server has read more. A request and a reply that are both written in pieces therefore cost too much.
use super::{Rejections, Reply, Sending, contains};
use std::collections::VecDeque;

#[derive(Default)]
pub struct Opaque {
    /// The writes that the server had not begun to read when it last wrote.
    unread: VecDeque<Sending>,
    /// The bursts that the server has read, and not replied to.
    owed: usize,
    /// The other writes that it has read with them.
    possibly_owed: usize,
    /// The number of bytes that the server had read when it last wrote, once it has read a request.
    bytes_read: Option<u64>,
}

impl Opaque {
    pub fn owing(owed: usize) -> Self {
        Opaque { owed, ..Opaque::default() }
    }

    pub fn requests(&mut self, sending: Sending) -> usize {
        if sending.awaits_reply {
            self.unread.push_back(sending);
        }
        sending.begins_burst.into()
    }

    pub fn replies(&mut self, write: &[u8], bytes_read: u64, rejections: &Rejections) -> Vec<Reply> {
        self.note_reads(bytes_read);
        let reply = rejections.judge(write, if is_sql_rejection(write) { Reply::Rejection } else { Reply::Answer });
        if self.owed == 0 && self.possibly_owed > 0 {
            self.possibly_owed -= 1;
            return vec![reply];
        }
        let count = if reply == Reply::Rejection { self.owed.min(1) } else { self.owed };
        self.owed -= count;
        vec![reply; count]
    }

    fn note_reads(&mut self, bytes_read: u64) {
        let writes = self.unread.partition_point(|sending| sending.position < bytes_read);
        if writes == 0 && self.bytes_read.is_none_or(|before| before == bytes_read) {
            return;
        }
        self.bytes_read = Some(bytes_read);
        let bursts = self.unread.drain(..writes).filter(|sending| sending.begins_burst).count();
        self.owed += bursts;
        self.possibly_owed = match bursts {
            0 => (self.possibly_owed + writes).max(1),
            _ => writes - bursts,
        };
    }
}

/// Returns whether a write is exactly the error with which PostgreSQL or MySQL turns a connection away.
fn is_sql_rejection(write: &[u8]) -> bool {
    match *write {
        // too_many_connections and cannot_connect_now
        [b'E', 0, 0, high, low, b'S', ..] if usize::from(u16::from_be_bytes([high, low])) + 1 == write.len() => {
            contains(write, b"\0C53300\0") || contains(write, b"\0C57P03\0")
        }
        // ER_CON_COUNT_ERROR, ER_TOO_MANY_USER_CONNECTIONS and ER_USER_LIMIT_REACHED
        [length, 0, 0, _, 0xff, low, high, b'#', ..] if usize::from(length) + 4 == write.len() => {
            matches!(u16::from_le_bytes([low, high]), 1040 | 1203 | 1226)
        }
        _ => false,
    }
}
