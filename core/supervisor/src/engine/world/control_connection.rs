//! The supervisor's end of the connections that carry commands, Maelstrom messages and DNS queries.
use super::World;
use super::address::Address;
use super::event_queue::Event;
use super::object::Kind;

impl World {
    /// Returns whether the supervisor itself accepts the connections to `address`.
    pub(super) fn is_supervisor(&self, address: Address) -> bool {
        address == self.control || self.is_name_server(address)
    }

    /// Appends `bytes` to the text received on the connection `object`, and handles every complete line.
    pub(super) fn control_received(&mut self, object: usize, bytes: &[u8], is_end: bool) {
        let Some(Kind::Control { client, text, is_hub }) = self.find_mut(object).map(|object| &mut object.kind) else {
            return;
        };
        let (client, is_hub) = (*client, *is_hub);
        let mut text = std::mem::take(text);
        let lines = if self.find_stream(client).is_some_and(|stream| stream.remote != self.control) {
            text = self.answer_stream_queries(client, &[&text, bytes].concat());
            vec![]
        } else {
            complete_lines(&mut text, bytes)
        };
        if let Kind::Control { text: unfinished, .. } = &mut self.object(object).kind {
            *unfinished = text;
        }
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            if is_hub {
                self.post_from_harness(client, line);
            } else {
                let line = String::from_utf8_lossy(&line[..line.len() - 1]).into_owned();
                self.events.add(self.clock.now(), Event::Command { client, line });
            }
        }
        if is_end {
            self.release(object);
        }
    }
}

/// Appends `bytes` to the incomplete line `text`. Removes and returns the lines that are now complete.
pub(super) fn complete_lines(text: &mut Vec<u8>, bytes: &[u8]) -> Vec<u8> {
    let end = bytes.iter().rposition(|byte| *byte == b'\n').map(|end| text.len() + end);
    text.extend_from_slice(bytes);
    let Some(end) = end else { return vec![] };
    let rest = text.split_off(end + 1);
    std::mem::replace(text, rest)
}
