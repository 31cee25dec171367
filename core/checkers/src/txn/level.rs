//! Isolation levels.
use super::order_search::{Isolation, Order};
use super::weak_levels::Weak;

/// An isolation level, and the order that it must respect besides data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level {
    pub family: Family,
    pub order: Order,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    Weak(Weak),
    Strong(Isolation),
}

impl Level {
    /// Returns the isolation and order of a serializable or snapshot level. Returns `None` for a weak level, which
    /// needs no search.
    pub fn strong(self) -> Option<(Isolation, Order)> {
        match self.family {
            Family::Strong(isolation) => Some((isolation, self.order)),
            Family::Weak(_) => None,
        }
    }

    /// Returns whether the anomaly `name` violates this level.
    ///
    /// The level must be a form of serializability or snapshot isolation. Returns false for `internal`, because that
    /// anomaly does not constrain the order of transactions.
    pub fn is_broken_by(&self, name: &str) -> bool {
        let (plain, needs) = match name {
            _ if name.ends_with("-process") => (name.trim_end_matches("-process"), Order::Sessions),
            _ if name.ends_with("-realtime") => (name.trim_end_matches("-realtime"), Order::RealTime),
            _ => (name, Order::Nothing),
        };
        let is_allowed = plain == "G2-item" && self.family == Family::Strong(Isolation::Snapshot);
        needs <= self.order && !is_allowed && plain != "internal"
    }
}
