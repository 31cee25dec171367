//! Checker for Kafka-style append-only logs. Each key is a log, a send appends a message, and a poll reads the next
//! messages.
//!
//! The contents of a log are inferred from acknowledged sends that report an offset, and from completed polls. A
//! message whose send is indeterminate counts only after it has been polled, and is never reported missing.
//!
//! | anomaly | meaning |
//! | --- | --- |
//! | `lost` | an acknowledged message was never polled, although a later offset of its log was polled |
//! | `duplicate` | one message at two offsets |
//! | `inconsistent-offset` | two messages at one offset |
//! | `reordered` | message A was acknowledged before message B was sent, but B precedes A in the log |
//! | `nonmonotonic-send` | two messages from one process are reordered |
//! | `int-nonmonotonic-send` | two messages from one operation are reordered |
//! | `nonmonotonic-poll`, `poll-skip` | a process resumes polling at an earlier offset, or skips a message |
//! | `precommitted-read` | a transaction polled its own send, which must be invisible until it commits |
//! | `aborted-read`, `thin-air` | a message was polled, although its send failed, came later or never happened |
//!
//! Messages are identified by value, so a value may be sent to a key only once.
mod entry;
mod messages;
mod order;
mod positions;

use super::confirm;
use super::object::{whole, Outcome};
use super::report::Report;
use crate::events::{Events, Malformed};
use messages::Messages;

/// Checks the append-only logs of a history. Set `caught_up` if the final polls reached the end of every log. A message
/// that was never polled is then lost.
pub fn check_log(events: &impl Events, caught_up: bool) -> Result<Report, Malformed> {
    whole(events, |object| {
        let mut report = Report::default();
        let messages = Messages::read(object, &mut report)?;
        messages.find_lost(&mut report, caught_up);
        order::find_reordered(&messages, &mut report);
        positions::follow(&messages, &mut report)?;
        confirm::log(object, &mut report, caught_up);
        let acknowledged = messages.all.iter().filter(|message| message.outcome == Some(Outcome::Ok)).count();
        report.count("acknowledged", acknowledged);
        if acknowledged == 0 {
            report.unproven("no send was acknowledged");
        } else if report.counts.contains(&("polled", 0)) {
            report.unproven("nothing was polled");
        }
        Ok(report)
    })
}
