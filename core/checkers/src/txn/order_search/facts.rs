//! The input of the search for an order: the reads, writes, session and timing of each transaction.
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::intern::FastMap;
use crate::txn::history::{NONE, Status, Txns};
use crate::txn::orders::Orders;
use crate::txn::register::Registers;

/// The placeholder writer of initial values.
pub const INITIAL: u32 = NONE - 1;

/// The order that transactions must respect in addition to write-read dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Order {
    Nothing,
    /// Session order: a committed transaction precedes the later transactions of its process.
    Sessions,
    /// Real-time order: if transaction A commits before B begins, A precedes B.
    RealTime,
}

/// The reads, writes, session and timing of each transaction.
///
/// Transactions are numbered in invocation order. `members` lists the transactions to order. A transaction is a member
/// if it committed or if one of its writes was read.
pub struct Facts {
    pub keys: u32,
    pub members: Vec<u32>,
    /// For each transaction, an estimate of when it took effect, as a row number of the history. `None` if the rows are
    /// not in time order.
    hint: Option<Vec<u32>>,
    invoked: Vec<u32>,
    session: Vec<i64>,
    has_ended: Vec<bool>,
    /// For each transaction T, the first transaction invoked after T ended, or `NONE`.
    start: Vec<u32>,
    first_read: Vec<u32>,
    read_key: Vec<u32>,
    read_from: Vec<u32>,
    first_write: Vec<u32>,
    write_key: Vec<u32>,
}

/// A list of chains, and a list of (earlier, later) pairs that order transactions across chains. A chain is a sequence
/// of transactions that must take effect in that order.
pub type Chains = (Vec<Vec<u32>>, Vec<(u32, u32)>);

impl Facts {
    /// Extracts the reads, writes and timing from a register history. `ended` holds each transaction's completion row,
    /// or is `None` if the rows are not in time order.
    pub fn of_registers(
        txns: &Txns,
        registers: &Registers,
        orders: &Orders,
        processes: &[i64],
        ended: Option<Vec<u32>>,
    ) -> Self {
        let mut facts = Self {
            keys: txns.keys.len() as u32,
            members: (0..txns.len() as u32).filter(|&txn| registers.is_node[txn as usize]).collect(),
            invoked: txns.invoke.clone(),
            hint: None,
            session: processes.to_vec(),
            has_ended: txns.status.iter().map(|&status| status == Status::Ok).collect(),
            start: orders.start.clone(),
            first_read: vec![0],
            read_key: Vec::new(),
            read_from: Vec::new(),
            first_write: vec![0],
            write_key: Vec::new(),
        };
        for txn in 0..txns.len() as u32 {
            if registers.is_node[txn as usize] {
                facts.add(txns, registers, txn);
            }
            facts.first_read.push(facts.read_key.len() as u32);
            facts.first_write.push(facts.write_key.len() as u32);
        }
        facts.hint = ended.map(|ended| facts.hints(ended));
        facts
    }

    fn add(&mut self, txns: &Txns, registers: &Registers, txn: u32) {
        for at in txns.span(txn as usize) {
            let mop = &txns.mops[at];
            if mop.is_write {
                if registers.writes.is_final[registers.writes.of_mop[at] as usize] {
                    self.write_key.push(mop.key);
                }
                continue;
            }
            let version = registers.version[at];
            if version == NONE || registers.writes.is_own(txns, at) {
                continue;
            }
            let from = registers.writer_of(version).unwrap_or(INITIAL);
            let is_known = || {
                let first = self.first_read[txn as usize] as usize;
                self.read_key[first..].iter().zip(&self.read_from[first..]).any(|read| read == (&mop.key, &from))
            };
            let may_matter = from == INITIAL || from != txn && registers.is_node[from as usize];
            if may_matter && !is_known() {
                self.read_key.push(mop.key);
                self.read_from.push(from);
            }
        }
    }

    /// Estimates when each transaction took effect. The estimate is just before its completion. For a transaction that
    /// never completed, it is just before the first read of its writes.
    fn hints(&self, mut ended: Vec<u32>) -> Vec<u32> {
        for &reader in &self.members {
            for (_, &from) in self.reads(reader).filter(|&(_, &from)| from != INITIAL) {
                if !self.has_ended[from as usize] {
                    ended[from as usize] = ended[from as usize].min(ended[reader as usize].saturating_sub(1));
                }
            }
        }
        ended
    }

    pub fn len(&self) -> usize {
        self.session.len()
    }

    /// Returns a (key, writer) pair for each key that a transaction read from another transaction.
    pub fn reads(&self, txn: u32) -> impl Iterator<Item = (&u32, &u32)> {
        let span = self.span(&self.first_read, txn);
        self.read_key[span.clone()].iter().zip(&self.read_from[span])
    }

    pub fn keys_read(&self, txn: u32) -> &[u32] {
        &self.read_key[self.span(&self.first_read, txn)]
    }

    pub fn keys_written(&self, txn: u32) -> &[u32] {
        &self.write_key[self.span(&self.first_write, txn)]
    }

    /// Returns the index range of a transaction's reads or writes. `first` holds each transaction's start offset. An
    /// instant (see `real_time`) has an empty range.
    fn span(&self, first: &[u32], txn: u32) -> std::ops::Range<usize> {
        match first.get(txn as usize + 1) {
            Some(&end) => first[txn as usize] as usize..end as usize,
            None => 0..0,
        }
    }

    /// Partitions `members`, which must be in ascending order, into chains according to `order`.
    pub fn chains(&self, members: &[u32], order: Order) -> Chains {
        match order {
            Order::Nothing => (members.iter().map(|&txn| vec![txn]).collect(), Vec::new()),
            Order::Sessions => self.sessions(members),
            Order::RealTime => self.real_time(members),
        }
    }

    /// Builds one chain of transactions per session. An indeterminate transaction is not ordered before the rest of its
    /// session, since it may take effect later.
    fn sessions(&self, members: &[u32]) -> Chains {
        let mut last: FastMap<u64, u32> = FastMap::default();
        for &txn in members {
            last.insert(self.session[txn as usize] as u64, txn);
        }
        let mut place: FastMap<u64, usize> = FastMap::default();
        let (mut chains, mut known): Chains = Default::default();
        for &txn in members {
            let session = self.session[txn as usize] as u64;
            let at = place.get(&session).copied();
            if !self.has_ended[txn as usize] && last[&session] != txn {
                known.extend(at.and_then(|at| chains[at].last()).map(|&before| (before, txn)));
                chains.push(vec![txn]);
                continue;
            }
            match at {
                Some(at) => chains[at].push(txn),
                None => {
                    place.insert(session, chains.len());
                    chains.push(vec![txn]);
                }
            }
        }
        (chains, known)
    }

    /// Groups transactions into chains that follow real-time order. Transactions that overlapped in time go in
    /// different chains.
    ///
    /// The first chain consists of *instants*, which are placeholder transactions without reads or writes. An instant
    /// follows all transactions that ended before it and precedes all transactions that begin after it.
    fn real_time(&self, members: &[u32]) -> Chains {
        let mut end: FastMap<u32, u32> = FastMap::default();
        // A transaction that never ended precedes those that began after one of its readers ended.
        for &reader in members {
            for (_, &from) in self.reads(reader).filter(|&(_, &from)| from != INITIAL) {
                if !self.has_ended[from as usize] {
                    let end = end.entry(from).or_insert(NONE);
                    *end = (*end).min(self.start[reader as usize]);
                }
            }
        }
        let mut free: BinaryHeap<Reverse<(u32, usize)>> = BinaryHeap::new();
        let (mut chains, mut known): Chains = (vec![Vec::new()], Vec::new());
        for &txn in members {
            let end = if self.has_ended[txn as usize] {
                self.start[txn as usize]
            } else {
                end.get(&txn).copied().unwrap_or(NONE)
            };
            let chain = match free.peek() {
                Some(&Reverse((ended, chain))) if ended <= txn => {
                    free.pop();
                    chain
                }
                _ => {
                    chains.push(Vec::new());
                    chains.len() - 1
                }
            };
            chains[chain].push(txn);
            free.push(Reverse((end, chain)));
        }
        let mut ended: Vec<(u32, u32)> = members
            .iter()
            .filter(|&&txn| self.has_ended[txn as usize] && self.start[txn as usize] != NONE)
            .map(|&txn| (self.start[txn as usize], txn))
            .collect();
        ended.sort_unstable();
        let (mut next, mut latest) = (0, NONE);
        for &txn in members {
            let before = next;
            while next < ended.len() && ended[next].0 <= txn {
                next += 1;
            }
            if next > before {
                latest = self.len() as u32 + txn;
                chains[0].push(latest);
                known.extend(ended[before..next].iter().map(|&(_, from)| (from, latest)));
            }
            if latest != NONE {
                known.push((latest, txn));
            }
        }
        (chains, known)
    }

    /// Estimates the history row at which a transaction took effect. Returns `None` if the rows are not in time order.
    /// `name` may also be an instant (see `real_time`).
    pub fn hint(&self, name: u32) -> Option<u32> {
        let hint = self.hint.as_ref()?;
        Some(match name as usize {
            txn if txn < self.len() => hint[txn],
            instant => self.invoked[instant - self.len()],
        })
    }
}
