//! The protocol of Redis, in versions 2 and 3. Each outermost value is a request or a reply.
use super::scanner::{Line, Scanner, number};
use super::{LeftProtocol, Reply, Start};

/// The error codes with which a server declines to execute a command for now, or refers to another server.
const NOT_EXECUTED: [&[u8]; 8] =
    [b"-ASK", b"-BUSY", b"-CLUSTERDOWN", b"-LOADING", b"-MASTERDOWN", b"-MOVED", b"-OOM", b"-TRYAGAIN"];

#[derive(Default)]
struct Direction {
    scanner: Scanner,
    /// The number of values that the current outermost value still lacks.
    values_left: u64,
}

impl Direction {
    /// Skips to the first line of the next outermost value.
    fn next_value(&mut self, write: &[u8], offset: &mut usize) -> Result<Option<Line>, LeftProtocol> {
        while let Some(line) = self.scanner.next_line(write, offset)? {
            let (data, children) = match &line.text[..] {
                [] => continue, // the end of a string
                b"$-1" | b"*-1" => (0, 0),
                [b'$' | b'=' | b'!', length @ ..] => (number(length, 10)?, 0),
                [b'*' | b'~' | b'>', count @ ..] => (0, number(count, 10)?),
                [b'%', pairs @ ..] => (0, number(pairs, 10)?.saturating_mul(2)),
                // Attributes precede the value that they describe.
                [b'|', pairs @ ..] => (0, number(pairs, 10)?.saturating_mul(2).saturating_add(1)),
                _ => (0, 0),
            };
            let is_outermost = self.values_left == 0;
            self.scanner.data_left = data;
            self.values_left = self.values_left.saturating_sub(1).saturating_add(children);
            if is_outermost {
                return Ok(Some(line));
            }
        }
        Ok(None)
    }
}

#[derive(Default)]
pub struct Resp {
    client: Direction,
    server: Direction,
    unanswered: usize,
}

impl Resp {
    pub fn unanswered(&self) -> usize {
        self.unanswered
    }

    pub fn requests(&mut self, write: &[u8], count: &mut usize) -> Result<(), LeftProtocol> {
        let mut offset = 0;
        while self.client.next_value(write, &mut offset)?.is_some() {
            self.unanswered += 1;
            *count += 1;
        }
        Ok(())
    }

    pub fn replies(&mut self, write: &[u8], starts: &mut Vec<Start>) -> Result<(), LeftProtocol> {
        let mut offset = 0;
        while let Some(line) = self.server.next_value(write, &mut offset)? {
            if self.unanswered > 0 {
                self.unanswered -= 1;
                starts.push((line.start, reply_of(&line.text)));
            }
        }
        Ok(())
    }
}

pub fn is_array_header(line: &[u8]) -> bool {
    line.strip_prefix(b"*").is_some_and(|count| number(count, 10).is_ok())
}

fn reply_of(line: &[u8]) -> Reply {
    match line.split(|byte| *byte == b' ').next() {
        Some(code) if NOT_EXECUTED.contains(&code) => Reply::Rejection,
        Some([b'-' | b'!', ..]) => Reply::Error,
        _ => Reply::Answer,
    }
}
