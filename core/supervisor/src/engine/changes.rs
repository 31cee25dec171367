//! Tells the harness when something changes on a node, so that the harness never has to poll.
//!
//! The harness subscribes with the command `watch`, and then receives one line for each change:
//!
//! - `state`: a program has started or exited, or a node was paused or resumed.
//! - `ended NAME`: the command `NAME` has exited.
//! - `hits`: a fault that is aimed at a request has begun or ended.
//! - `sdk`: a program has written to a file of the Antithesis SDKs. The next such line comes only after the command
//!   `sdk` has collected the names of the files.
use super::Engine;
use super::control::COMMAND;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;

#[derive(Default)]
pub struct Changes {
    /// The harness's end of the connection that has subscribed.
    subscriber: Option<usize>,
    /// The node and the name of each SDK file that was written since the last `sdk` command.
    sdk_files: BTreeSet<(usize, String)>,
}

impl Engine {
    pub(super) fn subscribe(&mut self, client: usize) {
        self.changes.subscriber = Some(client);
    }

    pub(super) fn announce_state(&mut self) {
        self.announce("state");
    }

    /// Announces that `process` has exited, unless that changes neither a program's nor its node's state.
    pub(super) fn announce_exit(&mut self, process: usize) {
        let ended = &self.processes[process];
        if self.is_outside(ended.node) {
            return;
        }
        if ended.program.starts_with(COMMAND) {
            if ended.is_main {
                self.announce(&format!("ended {}", ended.program));
            }
        } else if ended.is_main || self.is_stopped(ended.node) {
            self.announce_state();
        }
    }

    /// Announces a write or a rename by a program on `node`, if `file` belongs to the SDKs.
    pub(super) fn announce_write(&mut self, node: usize, file: &Path) {
        let is_in_sdk_directory = file.parent().is_some_and(|directory| directory.ends_with("sdk"));
        if !is_in_sdk_directory || self.is_outside(node) {
            return;
        }
        if self.changes.sdk_files.is_empty() {
            self.announce("sdk");
        }
        let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        self.changes.sdk_files.insert((node, name));
    }

    /// Returns and forgets the SDK files that were written, as pairs of a node and a name.
    pub(super) fn take_sdk_files(&mut self) -> Value {
        let files = std::mem::take(&mut self.changes.sdk_files);
        files.into_iter().map(|(node, name)| json!([self.world.nodes[node].name, name])).collect()
    }

    pub(super) fn announce(&mut self, line: &str) {
        let Some(client) = self.changes.subscriber else { return };
        let control = self.world.control;
        let Some(stream) = self.world.stream(client).filter(|stream| stream.remote == control) else {
            self.changes.subscriber = None;
            return;
        };
        stream.received.extend(line.bytes().chain(*b"\n"));
        self.world.notify(client);
    }
}
