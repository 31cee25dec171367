//! A greedy first attempt at a serial order, which takes transactions in the order in which they completed.
//!
//! A transaction T is moved earlier when another transaction needs T's write, or is about to overwrite a value that T
//! read. With these adjustments, the attempt succeeds for most histories of correct databases.
//!
//! The attempt is cheap. The resulting order is verified by checking that every read sees the last write. A history
//! that passes is strictly serializable, so no weaker level needs checking.
use crate::txn::compressed_rows::Rows;
use crate::txn::history::{NONE, Status, Txns};
use crate::txn::orders::Orders;
use crate::txn::register::Registers;

/// Returns whether the greedy attempt proves strict serializability. `completions` lists the completed transactions,
/// earliest first.
pub fn is_strict(txns: &Txns, registers: &Registers, orders: &Orders, completions: &[u32]) -> bool {
    // If no transaction ended before another began, completion order carries no information.
    if txns.len() > 1 && orders.start.iter().all(|&start| start == NONE) {
        return false;
    }
    let order = Attempt::new(txns, registers, orders).run(completions);
    order.is_some_and(|order| is_order(txns, registers, orders, &order))
}

struct Attempt<'a> {
    txns: &'a Txns<'a>,
    registers: &'a Registers,
    orders: &'a Orders,
    readers: Rows,
    readers_left: Vec<u32>,
    /// The current version of each key.
    current: Vec<u32>,
    state: Vec<State>,
    order: Vec<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Waiting,
    /// The transaction is waiting for another transaction to take effect first.
    Begun,
    Done,
}

impl<'a> Attempt<'a> {
    fn new(txns: &'a Txns<'a>, registers: &'a Registers, orders: &'a Orders) -> Self {
        let mut reads = Vec::new();
        for txn in (0..txns.len() as u32).filter(|&txn| txns.status[txn as usize] == Status::Ok) {
            external(txns, registers, txn).for_each(|version| reads.push((version, txn)));
        }
        let readers = Rows::new(&reads, registers.versions());
        let initial = registers.writes.len() as u32;
        Self {
            txns,
            registers,
            orders,
            readers_left: (0..registers.versions()).map(|version| readers.get(version).len() as u32).collect(),
            readers,
            current: (0..registers.keys as u32).map(|key| initial + key).collect(),
            state: vec![State::Waiting; txns.len()],
            order: Vec::with_capacity(txns.len()),
        }
    }

    fn run(mut self, completions: &[u32]) -> Option<Vec<u32>> {
        let mut stack = Vec::new();
        for &completed in completions {
            if self.state[completed as usize] == State::Done {
                continue;
            }
            stack.push(completed);
            while let Some(&txn) = stack.last() {
                self.state[txn as usize] = State::Begun;
                match self.needs(txn)? {
                    NONE => {
                        self.apply(txn);
                        stack.pop();
                    }
                    // A transaction that began after this completion cannot precede it.
                    other
                        if self.state[other as usize] == State::Begun
                            || self.orders.start[completed as usize] <= other =>
                    {
                        return None;
                    }
                    other => stack.push(other),
                }
            }
        }
        Some(self.order)
    }

    /// Returns a transaction that must take effect before `txn`.
    ///
    /// Returns `Some(NONE)` if `txn` can take effect now. Returns `None` if `txn` read a version that is already
    /// overwritten.
    fn needs(&self, txn: u32) -> Option<u32> {
        for version in external(self.txns, self.registers, txn) {
            if self.current[self.registers.key_of(version) as usize] == version {
                continue;
            }
            let writer = self.registers.writer_of(version)?;
            return (self.state[writer as usize] != State::Done).then_some(writer);
        }
        for mop in self.txns.mops_of(txn as usize).iter().filter(|mop| mop.is_write) {
            let current = self.current[mop.key as usize];
            if self.readers_left[current as usize] == 0 {
                continue;
            }
            let is_left = |&&reader: &&u32| reader != txn && self.state[reader as usize] != State::Done;
            if let Some(&reader) = self.readers.get(current).iter().find(is_left) {
                return Some(reader);
            }
        }
        Some(NONE)
    }

    fn apply(&mut self, txn: u32) {
        for version in external(self.txns, self.registers, txn) {
            self.readers_left[version as usize] -= 1;
        }
        for at in self.txns.span(txn as usize).filter(|&at| self.txns.mops[at].is_write) {
            self.current[self.txns.mops[at].key as usize] = self.registers.writes.of_mop[at];
        }
        self.state[txn as usize] = State::Done;
        self.order.push(txn);
    }
}

/// Returns the versions that a transaction read. A read counts only if it is the transaction's first access to its key.
/// Omits values that were never written.
fn external<'a>(txns: &'a Txns, registers: &'a Registers, txn: u32) -> impl Iterator<Item = u32> + 'a {
    let span = if txns.status[txn as usize] == Status::Ok { txns.span(txn as usize) } else { 0..0 };
    span.filter(|&at| !txns.mops[at].is_write && registers.writes.before[at] == NONE)
        .map(|at| registers.version[at])
        .filter(|&version| version != NONE)
}

/// Returns whether this order explains every read and respects both real time and process order.
fn is_order(txns: &Txns, registers: &Registers, orders: &Orders, order: &[u32]) -> bool {
    let mut values = vec![NONE; registers.keys];
    let mut place = vec![NONE; txns.len()];
    let mut latest = 0;
    for (at, &txn) in (0u32..).zip(order) {
        latest = latest.max(txn);
        let is_twice = std::mem::replace(&mut place[txn as usize], at) != NONE;
        if is_twice || txns.status[txn as usize] == Status::Fail || orders.start[txn as usize] <= latest {
            return false;
        }
        for mop in txns.mops_of(txn as usize) {
            let value = &mut values[mop.key as usize];
            if mop.is_write {
                *value = mop.value;
            } else if *value != mop.value {
                return false;
            }
        }
    }
    let is_after = |from: usize, to: u32| to == NONE || place[from] < place[to as usize];
    (0..txns.len())
        .all(|txn| is_after(txn, orders.process[txn]) && (place[txn] != NONE || txns.status[txn] != Status::Ok))
        && orders.extra.iter().all(|edge| is_after(edge.from as usize, edge.to))
}
