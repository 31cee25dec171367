//! What the error of a failed operation says about the state of its object.
use crate::json;

/// The anomaly of a history that is valid except for its refusals.
pub const WRONG_REFUSAL: &str = "wrong-refusal";

/// Says what contradicts the last refusal of a proof that has several.
pub fn among_others(refusals: usize, ops: usize) -> String {
    format!("no order of these {ops} operations explains all {refusals} of their refusals")
}

/// Error codes of the Maelstrom protocol, which the bundled stores also use.
const KEY_DOES_NOT_EXIST: &str = "20";
const KEY_ALREADY_EXISTS: &str = "21";
const PRECONDITION_FAILED: &str = "22";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason<'a> {
    /// The object held this value.
    Found(&'a str),
    /// The object did not exist.
    Missing,
    /// The object already existed.
    Exists,
    /// The object did not hold the expected value.
    Mismatch,
}

impl<'a> Reason<'a> {
    /// Parses an error. Returns `None` if it says nothing about the state, as after a conflict or an outage.
    pub fn of(error: Option<&'a str>) -> Option<Self> {
        let error = error?;
        if let Some(current) = json::field(error, "current") {
            return Some(Reason::Found(current));
        }
        let reason = match json::field(error, "code")? {
            KEY_DOES_NOT_EXIST => Reason::Missing,
            KEY_ALREADY_EXISTS => Reason::Exists,
            PRECONDITION_FAILED => Reason::Mismatch,
            _ => return None,
        };
        // A type names another system, whose codes have other meanings.
        json::field(error, "type").is_none().then_some(reason)
    }

    /// Returns the value that a read of the register would have returned, if that is known.
    ///
    /// A missing key reads as null only if registers start as null. Otherwise, it may stand for the initial value.
    pub fn value(self, starts_as_null: bool) -> Option<&'a str> {
        match self {
            Reason::Found(value) => Some(value),
            Reason::Missing => starts_as_null.then_some("null"),
            Reason::Exists | Reason::Mismatch => None,
        }
    }

    pub fn is_empty(self) -> bool {
        matches!(self, Reason::Found("null" | "[]") | Reason::Missing)
    }
}
