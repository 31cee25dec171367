//! The inputs of the linearizability checkers: operations as time intervals, and data types as state machines.

use crate::intern::FastSet;

/// The return time of an operation that never completed. This value is later than any real time.
pub const NEVER: i64 = i64::MAX;

/// An operation's time interval and action.
///
/// `a` precedes `b` if and only if `a.ret < b.call`. Times are event positions (see [`crate::events::Events`]), so they
/// are distinct. If a caller passes equal times anyway, they are treated as concurrent, because a violation must not
/// rest on an unproven order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    pub call: i64,
    /// The return time, or `NEVER` if the operation is indeterminate and may take effect at any later time or never.
    pub ret: i64,
    /// The operation's action number in the [`Machine`]. Operations that share a number have the same effect and
    /// result.
    pub action: u32,
}

impl Interval {
    pub fn is_pending(&self) -> bool {
        self.ret == NEVER
    }
}

/// The placeholder row of a synthetic operation that sets up an object's initial state.
pub const BEFORE: u32 = u32::MAX;

#[derive(Clone, Debug)]
pub struct Timed<O> {
    pub call: i64,
    pub ret: i64,
    pub op: O,
    /// The row of the operation's invocation, or `BEFORE`.
    pub id: u32,
}

/// A sequential data type with numbered states and actions. An action includes its observed result.
///
/// Searches request the same transitions millions of times, so states are small integers. Types with larger states
/// intern them (`Interned`), which is why `step` takes `&mut self`.
pub trait Machine {
    fn initial(&mut self) -> u32;

    /// Returns whether `action` might be possible in some state reachable from `state`, to which an
    /// indeterminate action has led. Paths that only undo that action need not count. Returning true is always safe.
    fn may_lead_to(&self, _state: u32, _action: u32) -> bool {
        true
    }

    /// Returns whether the search may postpone the indeterminate action `pending` until after `action`.
    ///
    /// Suppose that `pending` comes directly before `action` in a valid sequence. Return true only if every such
    /// sequence stays valid when `pending` is moved later or removed. The other actions must keep their order.
    fn may_wait(&self, _pending: u32, _action: u32) -> bool {
        false
    }

    /// Returns the state after `action`, or `None` if the action's result is impossible in this state.
    fn step(&mut self, state: u32, action: u32) -> Option<u32>;

    /// Returns a wildcard state, which stands for every possible state, or `None` if the data type has none.
    ///
    /// The wildcard accepts a sequence of actions if at least one state accepts that sequence. This lets a search check
    /// part of a history in isolation.
    fn unknown(&mut self) -> Option<u32> {
        None
    }

    /// Returns whether `action` always leaves the state unchanged. An action that only turns an unknown state into a
    /// known state also counts as read-only.
    fn is_read_only(&self, action: u32) -> bool;

    /// Discards all states except the given ones. A discarded state gets a new number if it is reached again.
    fn keep_only(&mut self, _states: &FastSet<u32>) {}

    /// Estimates the memory used by states and transitions.
    fn bytes(&self) -> usize {
        0
    }
}
