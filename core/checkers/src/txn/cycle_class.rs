//! The classes of cycles, from most to least severe, and their variants with process or real-time edges.
use super::graph::{PROCESS, REALTIME, RW, WR, WW};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    G0,
    G1c,
    Single,
    Nonadjacent,
    G2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub enum Variant {
    Plain,
    Process,
    Realtime,
}

pub const CLASSES: [Class; 5] = [Class::G0, Class::G1c, Class::Single, Class::Nonadjacent, Class::G2];
pub const VARIANTS: [Variant; 3] = [Variant::Plain, Variant::Process, Variant::Realtime];

impl Class {
    pub fn implies(self, other: Class) -> bool {
        use Class::{G0, G1c, G2, Nonadjacent, Single};
        self == other || matches!((self, other), (G0, G1c) | (Single, Nonadjacent | G2) | (Nonadjacent, G2))
    }

    /// Returns the kind of edge that a cycle of this class must contain.
    pub fn required(self) -> u8 {
        match self {
            Class::G0 => WW,
            Class::G1c => WR,
            _ => RW,
        }
    }

    /// Returns the row of `cycles::Grid` that holds the subgraphs for this class of cycle.
    pub fn row(self) -> usize {
        match self {
            Class::G0 => 0,
            Class::G1c => 1,
            Class::Single | Class::Nonadjacent => 2,
            Class::G2 => 3,
        }
    }
}

impl Variant {
    pub fn mask(self) -> u8 {
        [0, PROCESS, PROCESS | REALTIME][self as usize]
    }
}

pub fn name(class: Class, variant: Variant) -> &'static str {
    const NAMES: [[&str; 3]; 5] = [
        ["G0", "G0-process", "G0-realtime"],
        ["G1c", "G1c-process", "G1c-realtime"],
        ["G-single-item", "G-single-item-process", "G-single-item-realtime"],
        ["G-nonadjacent-item", "G-nonadjacent-item-process", "G-nonadjacent-item-realtime"],
        ["G2-item", "G2-item-process", "G2-item-realtime"],
    ];
    NAMES[class as usize][variant as usize]
}

/// Returns the anomaly name for a set of alternative cycles, at least one of which must exist.
///
/// Each cycle is given as the kinds of its edges. The name uses the least severe class among the cycles. If any cycle
/// needs real-time order, the name gets the real-time suffix. Otherwise, if any cycle needs process order, the name
/// gets the process suffix.
pub fn name_of_alternatives(cycles: impl Iterator<Item = Vec<u8>>) -> &'static str {
    let (class, variant) = cycles.map(|kinds| classify(&kinds)).fold((Class::G0, Variant::Plain), |all, one| {
        let class = if (one.0 as usize) > all.0 as usize { one.0 } else { all.0 };
        (class, if one.1 > all.1 { one.1 } else { all.1 })
    });
    name(class, variant)
}

/// Classifies a cycle by the kinds of its edges. Returns its class, and whether it needs process or real-time order.
fn classify(kinds: &[u8]) -> (Class, Variant) {
    let count = |kind| kinds.iter().filter(|&&other| other == kind).count();
    let is_adjacent = |at: usize| kinds[at] == RW && kinds[(at + 1) % kinds.len()] == RW;
    let class = match count(RW) {
        0 if count(WR) == 0 => Class::G0,
        0 => Class::G1c,
        1 => Class::Single,
        _ if (0..kinds.len()).any(is_adjacent) => Class::G2,
        _ => Class::Nonadjacent,
    };
    let variant = match (count(REALTIME), count(PROCESS)) {
        (0, 0) => Variant::Plain,
        (0, _) => Variant::Process,
        _ => Variant::Realtime,
    };
    (class, variant)
}
