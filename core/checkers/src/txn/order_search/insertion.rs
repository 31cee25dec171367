//! A serial order built by insertion, in which each transaction is placed as late as its reads allow.
//!
//! In databases that allow stale reads, most transactions take effect when they end, and some take effect much earlier.
//! Transactions are therefore taken in completion order. If a transaction missed some writes, it is inserted before the
//! first of those writes. This is a heuristic; the caller must verify that the order explains every read.
use super::problem::Problem;
use crate::sorting::sort_by_integer;
use crate::txn::compressed_rows::Rows;

/// Orders all begins and commits by insertion. Returns `None` if the heuristic fails or completion times are
/// unavailable.
pub fn order(problem: &Problem) -> Option<Vec<u32>> {
    let hint = problem.hint.as_ref()?;
    let mut queue: Vec<u32> = (1..problem.len()).collect();
    sort_by_integer(&mut queue, |&txn| i64::from(hint[txn as usize]));
    let mut insertion = Insertion::new(problem);
    for txn in queue {
        insertion.add(txn)?;
    }
    let mut order: Vec<u32> = (0..problem.len()).collect();
    sort_by_integer(&mut order, |&txn| insertion.place[txn as usize] as i64);
    Some(order.into_iter().flat_map(|txn| problem.begin(txn)..=problem.commit(txn)).collect())
}

/// The gap between consecutive position numbers when transactions are appended to the order. The gap leaves room to
/// insert other transactions later.
const GAP: u64 = 1 << 32;

const NOWHERE: u64 = u64::MAX;

struct Insertion<'a> {
    problem: &'a Problem,
    /// For each transaction, the transactions that must precede it according to `Problem::known`.
    known: Rows,
    place: Vec<u64>,
    end: u64,
    /// The versions of each key, sorted by their writers' positions in the order.
    versions: Vec<Vec<u32>>,
    /// The position of each version's last reader.
    read: Vec<u64>,
    is_begun: Vec<bool>,
}

impl<'a> Insertion<'a> {
    fn new(problem: &'a Problem) -> Self {
        let known: Vec<(u32, u32)> = problem.known.iter().map(|&(from, to)| (to, from)).collect();
        let mut place = vec![NOWHERE; problem.chain.len()];
        place[0] = 0;
        Self {
            problem,
            known: Rows::new(&known, problem.len()),
            place,
            end: 0,
            versions: (0..problem.keys).map(|version| vec![version]).collect(),
            read: vec![0; problem.key.len()],
            is_begun: vec![false; problem.chain.len()],
        }
    }

    fn place_of(&self, version: u32) -> u64 {
        self.place[self.problem.writer[version as usize] as usize]
    }

    /// Inserts `txn` into the order, after first inserting the transactions whose writes it read. Returns `None` if any
    /// of these transactions has no valid position.
    fn add(&mut self, txn: u32) -> Option<()> {
        let mut stack = vec![txn];
        while let Some(&txn) = stack.last() {
            if self.place[txn as usize] != NOWHERE {
                stack.pop();
                continue;
            }
            let writers = self.problem.reads.get(txn).iter().map(|&version| self.problem.writer[version as usize]);
            match writers.into_iter().find(|&writer| self.place[writer as usize] == NOWHERE) {
                Some(writer) if self.is_begun[writer as usize] => return None,
                Some(writer) => {
                    self.is_begun[txn as usize] = true;
                    stack.push(writer);
                }
                None => {
                    self.put(txn)?;
                    stack.pop();
                }
            }
        }
        Some(())
    }

    fn put(&mut self, txn: u32) -> Option<()> {
        let problem = self.problem;
        let previous = problem.txn(problem.previous(problem.begin(txn)));
        let before = self.known.get(txn).iter().chain([&previous]);
        let mut after = before.map(|&other| self.place[other as usize]).filter(|&place| place != NOWHERE).max()?;
        let mut until = NOWHERE;
        for &version in problem.reads.get(txn) {
            let place = self.place_of(version);
            after = after.max(place);
            let versions = &self.versions[problem.key[version as usize] as usize];
            let next = versions.partition_point(|&other| self.place_of(other) <= place);
            until = until.min(versions.get(next).map_or(NOWHERE, |&next| self.place_of(next)));
        }
        // The readers of the versions that it overwrites must precede it.
        for &version in problem.writes.get(txn) {
            let versions = &self.versions[problem.key[version as usize] as usize];
            let at = versions.partition_point(|&other| self.place_of(other) < until);
            let overwritten = versions[at.checked_sub(1)?];
            after = after.max(self.place_of(overwritten)).max(self.read[overwritten as usize]);
        }
        let place = match until {
            NOWHERE => {
                self.end = self.end.max(after) + GAP;
                self.end
            }
            _ if until <= after + 1 => return None,
            _ => u64::midpoint(after, until),
        };
        self.place[txn as usize] = place;
        for &version in problem.reads.get(txn) {
            self.read[version as usize] = self.read[version as usize].max(place);
        }
        for &version in problem.writes.get(txn) {
            let key = problem.key[version as usize] as usize;
            let at = self.versions[key].partition_point(|&other| self.place_of(other) < place);
            self.versions[key].insert(at, version);
        }
        Some(())
    }
}
