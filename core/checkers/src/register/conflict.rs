//! The kinds of linearizability violation of a register.

/// A contradiction between operations, which are given as indices into the history's `ops`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// An operation saw a value that was never written.
    ThinAir { observer: u32 },
    /// An operation saw the value of a failed write. `writer` is the id of that write.
    Aborted { observer: u32, writer: u32 },
    /// Two compare-and-sets found the same value.
    Fork { first: u32, second: u32 },
    /// A cycle of compare-and-sets in which each operation found the value that its predecessor wrote.
    Cycle { ops: Vec<u32> },
    /// The values show that `earlier` took effect before `later`. Real time shows the opposite order.
    Order { earlier: u32, later: u32 },
    /// Two chains of values (see `Chains`) each have to precede the other.
    ///
    /// Chain A contains `first` and `fourth`. Chain B contains `second` and `third`. In real time, `first` precedes
    /// `second`, so A precedes B. But `third` precedes `fourth`, so B precedes A. `first` is `None` if A starts with
    /// the initial value.
    Zones { first: Option<u32>, second: u32, third: u32, fourth: u32 },
}
