//! Explanations of a compare-and-set that was refused although the register held the expected value.
use super::decide::Proof;
use super::explain::Labels;
use super::op::{Action, RegisterOp};
use crate::refusal::{WRONG_REFUSAL, among_others};

/// Explains a refusal that reported the value that it expected, which no consistency model allows.
pub fn contradiction(refusal: RegisterOp, labels: &impl Labels) -> Option<Proof> {
    explain(vec![refusal], "the refusal itself reports that value", labels)
}

/// Explains operations that conflict only because of their refusals. Returns `None` if they include no refusal.
pub fn wrong_refusal(ops: &[RegisterOp], labels: &impl Labels) -> Option<Proof> {
    let although = match ops.iter().filter(|op| op.is_mismatch()).count() {
        0 => return None,
        1 => "the register held that value during the whole request".to_owned(),
        refusals => among_others(refusals, ops.len()),
    };
    explain(ops.to_vec(), &although, labels)
}

fn explain(ops: Vec<RegisterOp>, although: &str, labels: &impl Labels) -> Option<Proof> {
    let last = ops.iter().filter(|op| op.is_mismatch()).max_by_key(|op| op.ret)?;
    let Action::Not(expected) = last.action else { return None };
    let text = format!(
        "A compare-and-set by process {} that expected {} was refused at {}, although {although}.",
        labels.process(last.id),
        labels.value(expected),
        labels.moment(last.ret),
    );
    Some(Proof { ops, kind: WRONG_REFUSAL, text })
}
