//! The boundaries of HTTP/1 messages (RFC 9112, section 6.3). A message counts once its first line is complete.
use super::scanner::{Line, Scanner, number};
use super::{LeftProtocol, Reply, Start};
use std::collections::VecDeque;

const VERSION: &[u8] = b"HTTP/1.";

/// The methods that change the framing of the response.
#[derive(Clone, Copy, PartialEq)]
pub enum Method {
    Head,
    Connect,
    Other,
}

/// What follows the headers of a message.
#[derive(Clone, Copy, PartialEq)]
enum Body {
    /// Nothing, whatever the headers say.
    Forbidden,
    Length(u64),
    Chunked,
    UntilClose,
    OtherProtocol,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Expected {
    #[default]
    FirstLine,
    Header(Body),
    ChunkSize,
    ChunkEnd,
    Close,
}

#[derive(Default)]
struct Direction {
    scanner: Scanner,
    expected: Expected,
}

impl Direction {
    /// Skips to the first line of the next message. The caller must then set `expected`.
    fn next_message(&mut self, write: &[u8], offset: &mut usize) -> Result<Option<Line>, LeftProtocol> {
        while let Some(line) = self.scanner.next_line(write, offset)? {
            (self.scanner.data_left, self.expected) = match (self.expected, &line.text[..]) {
                (Expected::FirstLine, []) => continue,
                (Expected::FirstLine, _) => return Ok(Some(line)),
                (Expected::Header(Body::Forbidden), []) => (0, Expected::FirstLine),
                (Expected::Header(Body::Length(length)), []) => (length, Expected::FirstLine),
                (Expected::Header(Body::Chunked) | Expected::ChunkEnd, []) => (0, Expected::ChunkSize),
                (Expected::Header(Body::UntilClose), []) => (u64::MAX, Expected::Close),
                (Expected::Header(Body::OtherProtocol), []) => return Err(LeftProtocol),
                (Expected::Header(body), header) => (0, Expected::Header(after_header(body, header)?)),
                (Expected::ChunkSize, size) => match number(split_at(size, b';').0, 16)? {
                    0 => (0, Expected::Header(Body::Forbidden)), // the trailers
                    length => (length, Expected::ChunkEnd),
                },
                (Expected::ChunkEnd | Expected::Close, _) => return Err(LeftProtocol),
            };
        }
        Ok(None)
    }
}

#[derive(Default)]
pub struct Http {
    client: Direction,
    server: Direction,
    unanswered: VecDeque<Method>,
}

impl Http {
    pub fn unanswered(&self) -> usize {
        self.unanswered.len()
    }

    pub fn requests(&mut self, write: &[u8], count: &mut usize) -> Result<(), LeftProtocol> {
        let mut offset = 0;
        while let Some(line) = self.client.next_message(write, &mut offset)? {
            // A server that omits the length, but keeps the connection, must not answer for free.
            if self.server.expected == Expected::Close {
                return Err(LeftProtocol);
            }
            self.unanswered.push_back(method_of(&line.text).ok_or(LeftProtocol)?);
            self.client.expected = Expected::Header(Body::Length(0));
            *count += 1;
        }
        Ok(())
    }

    pub fn replies(&mut self, write: &[u8], starts: &mut Vec<Start>) -> Result<(), LeftProtocol> {
        let mut offset = 0;
        while let Some(line) = self.server.next_message(write, &mut offset)? {
            let status = status_of(&line.text)?;
            let is_interim = matches!(status, 100 | 102..=199);
            let method = if is_interim { None } else { self.unanswered.pop_front() };
            self.server.expected = Expected::Header(match (method, status) {
                (_, 101) | (Some(Method::Connect), 200..=299) => Body::OtherProtocol,
                (_, 100..=199 | 204 | 304) | (Some(Method::Head), _) => Body::Forbidden,
                _ => Body::UntilClose,
            });
            if method.is_some() {
                starts.push((line.start, reply_of(status)));
            }
        }
        let unfinished = self.server.scanner.unfinished.trim_ascii_start();
        let may_be_status = unfinished.starts_with(VERSION) || VERSION.starts_with(unfinished);
        if self.server.expected == Expected::FirstLine && !may_be_status {
            return Err(LeftProtocol);
        }
        Ok(())
    }
}

/// Returns the method, if `line` is a request line.
pub fn method_of(line: &[u8]) -> Option<Method> {
    let method = match split_at(line, b' ').0 {
        b"HEAD" => Method::Head,
        b"CONNECT" => Method::Connect,
        _ => Method::Other,
    };
    (line.ends_with(b" HTTP/1.1") || line.ends_with(b" HTTP/1.0")).then_some(method)
}

fn status_of(line: &[u8]) -> Result<u64, LeftProtocol> {
    let (_, after_version) = split_at(line.strip_prefix(VERSION).ok_or(LeftProtocol)?, b' ');
    number(split_at(after_version, b' ').0, 10)
}

/// Classifies a status. Only three say that the server did not handle the request; a 500 may come after all the work.
fn reply_of(status: u64) -> Reply {
    match status {
        408 | 429 | 503 => Reply::Rejection,
        500.. => Reply::Error,
        _ => Reply::Answer,
    }
}

fn after_header(body: Body, header: &[u8]) -> Result<Body, LeftProtocol> {
    let (name, value) = split_at(header, b':');
    let is_chunked =
        name.eq_ignore_ascii_case(b"transfer-encoding") && value.to_ascii_lowercase().ends_with(b"chunked");
    match body {
        Body::Forbidden | Body::OtherProtocol | Body::Chunked => Ok(body),
        _ if is_chunked => Ok(Body::Chunked),
        _ if name.eq_ignore_ascii_case(b"content-length") => number(split_at(value, b',').0, 10).map(Body::Length),
        _ => Ok(body),
    }
}

/// Returns the text before and after the first `separator`.
fn split_at(text: &[u8], separator: u8) -> (&[u8], &[u8]) {
    let mut parts = text.splitn(2, |byte| *byte == separator);
    (parts.next().unwrap_or_default(), parts.next().unwrap_or_default())
}
