//! Builds an order step by step, with backtracking.
//!
//! The *head* of a chain is its first point that is not yet in the order ([`Problem`] defines points and chains). A
//! head can be placed once all its known predecessors are placed. However, a head that overwrites a version must also
//! wait for all readers of that version. Of the heads that can be placed, the schedule picks the head with the earliest
//! deadline (see `deadlines`).
//!
//! If no head can be placed, the chains wait for each other in a cycle. This is a *dead end*. Some of the waits exist
//! only because the schedule chose an order for two writers of a key. [`Choices`] records that the choices in the cycle
//! cannot all hold, and the schedule backtracks. No dead end can repeat and there are finitely many choices, so the
//! search terminates.
use std::time::Instant;

use super::choices::Choices;
use super::clocks::Clocks;
use super::deadlocks::{Wait, wait_cycles};
use super::problem::Problem;
use crate::intern::FastMap;
use crate::txn::history::NONE;

pub enum Search {
    /// A valid order of all begins and commits.
    Order(Vec<u32>),
    /// The transactions have no valid order.
    Impossible,
    /// The search ran out of time or backtracked too often. Holds the number of transactions in the longest partial
    /// order that it built.
    Open(usize),
}

pub struct Schedule<'a> {
    problem: &'a Problem,
    clocks: &'a Clocks,
    /// The priority of each begin and commit. Lower values are placed first.
    due: &'a [u64],
    /// For each chain, the next begin or commit to place.
    head: Vec<u32>,
    /// For each chain, the number of its last point plus one.
    end: Vec<u32>,
    /// For each chain, the number of its begins and commits placed so far.
    done: Vec<u32>,
    /// The current version of each key.
    current: Vec<u32>,
    /// For each key, the writer that has begun but not yet committed. Used under snapshot isolation.
    writing: Vec<u32>,
    /// For each version, the number of its readers that are not yet in the order.
    readers_left: Vec<u32>,
    /// The begins and commits placed so far, in order.
    trail: Vec<u32>,
    /// The index of each point in `trail`.
    place: Vec<u32>,
    /// A stack of the versions that the placed commits replaced, for backtracking.
    overwritten: Vec<u32>,
    /// For each transaction, the transactions that the search chose to order before it.
    chosen: FastMap<u32, Vec<u32>>,
    /// The chains, sorted by the priority (`due`) of their next begin or commit.
    queue: Vec<u32>,
    /// For each chain, the (chain, position) of the begin or commit that it is waiting for.
    blocked: Vec<(u32, u32)>,
}

/// The value in `blocked` for a chain that is not known to be waiting.
const FREE: (u32, u32) = (0, 0);

impl<'a> Schedule<'a> {
    pub fn new(problem: &'a Problem, clocks: &'a Clocks, due: &'a [u64]) -> Self {
        let chains = problem.chains();
        let readers = |version| problem.readers.get(version).len() as u32;
        let mut schedule = Self {
            problem,
            clocks,
            due,
            head: (0..chains).map(|chain| problem.begin(problem.first[chain])).collect(),
            end: (0..chains).map(|chain| problem.begin(problem.first[chain + 1])).collect(),
            done: vec![0; chains],
            current: vec![NONE; problem.keys as usize],
            writing: vec![NONE; problem.keys as usize],
            readers_left: (0..problem.key.len() as u32).map(readers).collect(),
            trail: Vec::with_capacity(problem.points()),
            place: vec![NONE; problem.points()],
            overwritten: Vec::new(),
            chosen: FastMap::default(),
            queue: (0..chains as u32).collect(),
            blocked: vec![FREE; chains],
        };
        schedule.sort();
        schedule
    }

    /// Searches until it finds an order, proves that none exists, or reaches `dead_ends_max` or the deadline.
    pub fn run(mut self, dead_ends_max: usize, deadline: Instant) -> Search {
        // Limit how long the most urgent head is skipped, since it may already be deadlocked.
        let initial_limit = 2 * self.problem.chains() + 8;
        let (mut passed, mut limit, mut first) = (0, initial_limit, NONE);
        let (mut dead_ends, mut most) = (0, 0);
        let mut choices = Choices::default();
        while self.trail.len() < self.place.len() {
            let due = self.head[self.queue[0] as usize];
            if due == first {
                passed += 1;
            } else {
                (passed, limit, first) = (0, initial_limit, due);
            }
            let next = self.candidate();
            if let Some(point) = next.filter(|_| passed <= limit) {
                self.put(point);
                continue;
            }
            let wait_cycles = wait_cycles(&self.waits());
            if let (Some(point), true) = (next, wait_cycles.is_empty()) {
                limit *= 2;
                self.put(point);
                continue;
            }
            most = most.max(self.trail.len());
            dead_ends += 1;
            if wait_cycles.is_empty() || dead_ends > dead_ends_max || Instant::now() > deadline {
                return Search::Open(self.problem.txn(most as u32) as usize);
            }
            if !wait_cycles.iter().all(|wait_cycle| choices.forbid(wait_cycle)) || !choices.solve() {
                return Search::Impossible;
            }
            let (chosen, back) = choices.keep(self.problem, &self.place);
            self.chosen = chosen;
            while self.trail.len() > back as usize {
                self.take_back();
            }
            self.blocked.fill(FREE);
            self.sort();
            (passed, limit, first) = (0, initial_limit, NONE);
        }
        Search::Order(self.trail)
    }

    fn is_over(&self, chain: u32) -> bool {
        self.head[chain as usize] >= self.end[chain as usize]
    }

    fn due_of(&self, chain: u32) -> u64 {
        if self.is_over(chain) { u64::MAX } else { self.due[self.head[chain as usize] as usize] }
    }

    fn sort(&mut self) {
        let mut queue = std::mem::take(&mut self.queue);
        queue.sort_by_key(|&chain| self.due_of(chain));
        self.queue = queue;
    }

    /// Returns the next begin or commit to place. Of the chain heads that are not blocked, this is the head with the
    /// lowest `due` value.
    ///
    /// If a transaction's commit is still blocked, its begin is chosen only as a last resort.
    fn candidate(&mut self) -> Option<u32> {
        let mut second = None;
        for at in 0..self.queue.len() {
            let chain = self.queue[at];
            if self.is_over(chain) {
                break;
            }
            let (other, place) = self.blocked[chain as usize];
            if self.done[other as usize] < place {
                continue;
            }
            let point = self.head[chain as usize];
            if let Some(blocked) = self.late(point).or_else(|| self.unread(point)) {
                self.blocked[chain as usize] = blocked;
                continue;
            }
            if !self.may_begin(point) {
                continue;
            }
            let commit = self.problem.commit(self.problem.txn(point));
            if commit == point || self.late(commit).is_none() && self.unread(commit).is_none() {
                return Some(point);
            }
            second = second.or(Some(point));
        }
        second
    }

    /// Returns the (chain, position) of a predecessor of `point` that is not placed yet.
    ///
    /// Ignores the point's own chain. That chain always appears to lag, because `point` itself is not placed yet.
    fn late(&self, point: u32) -> Option<(u32, u32)> {
        let row = self.clocks.row(point);
        let late: u32 = row.iter().zip(&self.done).map(|(&known, &done)| u32::from(known > done)).sum();
        if late <= 1 {
            return None;
        }
        let own = self.problem.place(point).0;
        let others = (0u32..).zip(row.iter().zip(&self.done)).filter(|&(chain, _)| chain != own);
        others.filter(|(_, (known, done))| known > done).map(|(chain, (&known, _))| (chain, known)).next()
    }

    /// Finds a transaction that blocks the commit `point`. The commit would overwrite a version that this transaction
    /// reads, so the transaction must begin first. Returns the (chain, position) of that begin.
    fn unread(&self, point: u32) -> Option<(u32, u32)> {
        let problem = self.problem;
        if !problem.is_commit(point) {
            return None;
        }
        let txn = problem.txn(point);
        problem.writes.get(txn).iter().find_map(|&version| {
            let current = self.current[problem.key[version as usize] as usize];
            if current == NONE || self.readers_left[current as usize] == 0 {
                return None;
            }
            let is_left = |&&reader: &&u32| reader != txn && self.place[problem.begin(reader) as usize] == NONE;
            problem.readers.get(current).iter().find(is_left).map(|&reader| problem.place(problem.begin(reader)))
        })
    }

    fn may_begin(&self, point: u32) -> bool {
        let problem = self.problem;
        if !problem.is_begin(point) {
            return true;
        }
        let txn = problem.txn(point);
        let is_missing = |&first: &u32| self.place[problem.commit(first) as usize] == NONE;
        let is_locked = |&version: &u32| self.writing[problem.key[version as usize] as usize] != NONE;
        let is_late = self.chosen.get(&txn).is_some_and(|firsts| firsts.iter().any(is_missing));
        let is_held = problem.is_snapshot() && problem.writes.get(txn).iter().any(is_locked);
        !is_late && !is_held
    }

    fn put(&mut self, point: u32) {
        let problem = self.problem;
        let txn = problem.txn(point);
        if problem.is_begin(point) {
            for &version in problem.reads.get(txn) {
                self.readers_left[version as usize] -= 1;
            }
        }
        for &version in problem.writes.get(txn) {
            let key = problem.key[version as usize] as usize;
            if problem.is_commit(point) {
                self.overwritten.push(std::mem::replace(&mut self.current[key], version));
                self.writing[key] = NONE;
            } else {
                self.writing[key] = txn;
            }
        }
        let (chain, place) = problem.place(point);
        self.place[point as usize] = self.trail.len() as u32;
        self.trail.push(point);
        self.done[chain as usize] = place;
        self.head[chain as usize] = point + 1;
        self.blocked[chain as usize] = FREE;
        // The chain's deadline is now later, so move it back in the queue.
        let mut at = self.queue.iter().position(|&other| other == chain).unwrap_or(0);
        let due = self.due_of(chain);
        while at + 1 < self.queue.len() && self.due_of(self.queue[at + 1]) < due {
            self.queue.swap(at, at + 1);
            at += 1;
        }
    }

    fn take_back(&mut self) {
        let problem = self.problem;
        let Some(point) = self.trail.pop() else { return };
        let txn = problem.txn(point);
        let (chain, place) = problem.place(point);
        self.place[point as usize] = NONE;
        self.head[chain as usize] = point;
        self.done[chain as usize] = place - 1;
        for &version in problem.writes.get(txn).iter().rev() {
            let key = problem.key[version as usize] as usize;
            if problem.is_commit(point) {
                self.current[key] = self.overwritten.pop().unwrap_or(NONE);
                self.writing[key] = if problem.is_snapshot() { txn } else { NONE };
            } else {
                self.writing[key] = NONE;
            }
        }
        if problem.is_begin(point) {
            for &version in problem.reads.get(txn) {
                self.readers_left[version as usize] += 1;
            }
        }
    }

    /// Returns, for each chain of transactions, the reasons why the chain cannot advance.
    fn waits(&self) -> Vec<Vec<Wait>> {
        let chains = 0..self.problem.chains() as u32;
        chains.map(|chain| if self.is_over(chain) { Vec::new() } else { self.waits_of(chain) }).collect()
    }

    fn waits_of(&self, chain: u32) -> Vec<Wait> {
        let problem = self.problem;
        let point = self.head[chain as usize];
        let txn = problem.txn(point);
        let mut waits = Vec::new();
        for (other, (&known, &done)) in (0u32..).zip(self.clocks.row(point).iter().zip(&self.done)) {
            if other != chain && known > done {
                waits.push(Wait { chain: other, choice: None });
            }
        }
        let mut wait = |who: u32, choice| waits.push(Wait { chain: problem.chain[who as usize], choice });
        if problem.is_begin(point) {
            for &first in self.chosen.get(&txn).into_iter().flatten() {
                if self.place[problem.commit(first) as usize] == NONE {
                    wait(first, Some((first, txn)));
                }
            }
        }
        for &version in problem.writes.get(txn) {
            let key = problem.key[version as usize] as usize;
            if !problem.is_commit(point) {
                if self.writing[key] != NONE {
                    wait(self.writing[key], Some((self.writing[key], txn)));
                }
                continue;
            }
            let current = self.current[key];
            if current == NONE || self.readers_left[current as usize] == 0 {
                continue;
            }
            let writer = problem.writer[current as usize];
            let (of, place) = problem.place(problem.begin(writer));
            let choice = (self.clocks.get(point, of) < place).then_some((writer, txn));
            for &reader in problem.readers.get(current) {
                if reader != txn && self.place[problem.begin(reader) as usize] == NONE {
                    wait(reader, choice);
                }
            }
        }
        waits
    }
}
