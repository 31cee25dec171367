//! The supported guarantees and the possible results of checking them.

/// A consistency guarantee that clients may rely on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Guarantee {
    MonotonicReads,
    MonotonicWrites,
    ReadYourWrites,
    WritesFollowReads,
    Pram,
    Causal,
    Sequential,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Holds,
    Violated(Reason),
    OutOfBudget,
}

/// The evidence for a violation: a cycle of events in which each event must precede the next. If the cycle follows from
/// the reads of one session, `reader` is that session. If a search had to refute several orders of writes, the cycle
/// is the last one found, and may not prove the violation alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    pub cycle: Vec<u32>,
    pub reader: Option<u32>,
}
