//! The transactions to be ordered, and the known constraints on their order.
use super::facts::{Facts, INITIAL, Order};
use crate::txn::compressed_rows::Rows;
use crate::txn::history::NONE;

/// The execution model. A serializable transaction takes effect atomically. A snapshot transaction reads at one moment
/// and commits at a later moment. In between, no other transaction writes the keys that the snapshot transaction
/// writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    Serializable,
    Snapshot,
}

/// The transactions to be ordered, arranged in chains.
///
/// A *point* is a step that the search places in the order. Under serializability, each transaction is one point. Under
/// snapshot isolation, it is two points: its begin and its commit.
///
/// A *chain* is a sequence of transactions whose order is fixed, such as a session. The predecessors of a point form a
/// prefix of each chain, so one number per chain describes them.
///
/// Chain 0 holds only the initial state, modelled as a transaction that writes every key. Transactions are numbered
/// chain by chain, and points are numbered in the order of their transactions.
pub struct Problem {
    pub isolation: Isolation,
    /// The number of each chain's first transaction. An extra last entry holds the total number of transactions.
    pub first: Vec<u32>,
    pub chain: Vec<u32>,
    /// For each transaction, the versions that it read from other transactions.
    pub reads: Rows,
    /// For each transaction, the versions that it wrote.
    pub writes: Rows,
    /// For each version, the transactions that read it.
    ///
    /// `writer` and `key` are also indexed by version. The initial versions come first, in key order.
    pub readers: Rows,
    pub writer: Vec<u32>,
    pub key: Vec<u32>,
    pub keys: u32,
    /// Ordering constraints in addition to the chains. In each pair, the first transaction commits before the second
    /// begins.
    pub known: Vec<(u32, u32)>,
    /// The estimated time at which each transaction took effect, if timing is available.
    pub hint: Option<Vec<u32>>,
    /// For each transaction, its number in `Facts`, or `NONE` if `Facts` does not list it.
    pub names: Vec<u32>,
}

impl Problem {
    /// Builds the ordering problem for the transactions in `members`, which must be ascending.
    ///
    /// A read is omitted if its writer is not a member. This ensures that every subset has a valid order if the whole
    /// history has one.
    pub fn new(facts: &Facts, members: &[u32], order: Order, isolation: Isolation) -> Self {
        let (chains, known) = facts.chains(members, order);
        let mut first = vec![0u32, 1];
        let mut names = vec![NONE];
        let mut chain = vec![0u32];
        for (number, chain_members) in chains.iter().filter(|chain| !chain.is_empty()).enumerate() {
            names.extend(chain_members);
            chain.resize(names.len(), number as u32 + 1);
            first.push(names.len() as u32);
        }
        // Instants are numbered after the transactions, in the order of the transactions that begin at them.
        let mut place = vec![NONE; 2 * facts.len()];
        names.iter().enumerate().skip(1).for_each(|(at, &name)| place[name as usize] = at as u32);
        let known = known.iter().map(|&(from, to)| (place[from as usize], place[to as usize])).collect();
        let hint = names.iter().map(|&name| if name == NONE { Some(0) } else { facts.hint(name) }).collect();
        names.iter_mut().filter(|name| **name != NONE && **name as usize >= facts.len()).for_each(|name| *name = NONE);
        let mut problem = Self {
            isolation,
            first,
            chain,
            reads: Rows::new(&[], 0),
            writes: Rows::new(&[], 0),
            readers: Rows::new(&[], 0),
            writer: Vec::new(),
            key: Vec::new(),
            keys: 0,
            known,
            hint,
            names,
        };
        problem.versions(facts, &place);
        problem
    }

    fn versions(&mut self, facts: &Facts, place: &[u32]) {
        let mut number = vec![NONE; facts.keys as usize];
        let mut keys = 0;
        for txn in 1..self.len() {
            let name = self.names[txn as usize];
            for &key in facts.keys_written(name).iter().chain(facts.keys_read(name)) {
                if number[key as usize] == NONE {
                    number[key as usize] = keys;
                    keys += 1;
                }
            }
        }
        self.keys = keys;
        self.writer = vec![0; keys as usize];
        self.key = (0..keys).collect();
        let mut writes: Vec<(u32, u32)> = (0..keys).map(|version| (0, version)).collect();
        for txn in 1..self.len() {
            for &key in facts.keys_written(self.names[txn as usize]) {
                writes.push((txn, self.key.len() as u32));
                self.writer.push(txn);
                self.key.push(number[key as usize]);
            }
        }
        self.writes = Rows::new(&writes, self.len());
        let mut reads = Vec::new();
        for txn in 1..self.len() {
            for (&key, &from) in facts.reads(self.names[txn as usize]) {
                let key = number[key as usize];
                let writer = if from == INITIAL { 0 } else { place[from as usize] };
                let version = match writer {
                    NONE => None,
                    0 => Some(key),
                    writer => {
                        self.writes.get(writer).iter().copied().find(|&version| self.key[version as usize] == key)
                    }
                };
                reads.extend(version.map(|version| (txn, version)));
            }
        }
        self.reads = Rows::new(&reads, self.len());
        reads.iter_mut().for_each(|pair| *pair = (pair.1, pair.0));
        self.readers = Rows::new(&reads, self.key.len() as u32);
    }

    /// Returns the number of transactions, including the initial one.
    pub fn len(&self) -> u32 {
        self.chain.len() as u32
    }

    pub fn chains(&self) -> usize {
        self.first.len() - 1
    }

    pub fn is_snapshot(&self) -> bool {
        self.isolation == Isolation::Snapshot
    }

    pub fn points(&self) -> usize {
        self.chain.len() << usize::from(self.is_snapshot())
    }

    #[inline]
    pub fn begin(&self, txn: u32) -> u32 {
        txn << u32::from(self.is_snapshot())
    }

    #[inline]
    pub fn commit(&self, txn: u32) -> u32 {
        if self.is_snapshot() { 2 * txn + 1 } else { txn }
    }

    #[inline]
    pub fn txn(&self, point: u32) -> u32 {
        point >> u32::from(self.is_snapshot())
    }

    #[inline]
    pub fn is_begin(&self, point: u32) -> bool {
        !self.is_snapshot() || point & 1 == 0
    }

    #[inline]
    pub fn is_commit(&self, point: u32) -> bool {
        !self.is_snapshot() || point & 1 == 1
    }

    /// Returns the point that precedes a point in its chain. The initial state precedes the first point of every chain.
    #[inline]
    pub fn previous(&self, point: u32) -> u32 {
        let txn = self.txn(point);
        if self.is_begin(point) && txn == self.first[self.chain[txn as usize] as usize] {
            self.commit(0)
        } else {
            point - 1
        }
    }

    /// Returns the chain of a point and its 1-based position in that chain.
    #[inline]
    pub fn place(&self, point: u32) -> (u32, u32) {
        let txn = self.txn(point);
        let chain = self.chain[txn as usize];
        (chain, point - self.begin(self.first[chain as usize]) + 1)
    }
}
