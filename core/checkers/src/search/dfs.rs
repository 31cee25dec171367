//! A depth-first search for a linearization. The search can be paused and resumed.
//!
//! Shrinking a proof takes hundreds of searches of a few operations each. With separate buffers, these searches would
//! spend most of their time allocating memory. One `Dfs` therefore runs successive searches in the same buffers.
use super::Resource;
use super::budget_check::BudgetCheck;
use super::candidates::{Candidate, Candidates};
use super::crashes::Crashes;
use super::detours::{BranchPoint, Detour, Detours, bytes_of};
use super::discard::discard;
use super::memo::{Memo, fingerprint};
use super::remaining::Remaining;
use crate::intern::FastSet;
use crate::limits::Limits;
use crate::model::{Interval, Machine};

/// The reason why `Dfs::run` returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Found,
    Exhausted,
    OutOf(Resource),
    /// The requested number of configurations was explored. Calling `run` again resumes the search.
    Paused,
}

/// A choice point for backtracking.
struct Frame {
    trail_len: usize,
    state: u32,
    latest_call: i64,
    rank: usize,
    detours: Option<Box<Detours>>,
}

/// The flag bit of a `Dfs::trail` entry. A flagged entry is a class of crashed operations. An unflagged entry is a
/// completed operation.
const SPENT: u32 = 1 << 31;
const STATE_SALT: u64 = 1 << 40;

#[derive(Default)]
pub struct Dfs {
    remaining: Remaining,
    crashes: Crashes,
    // The current configuration.
    state: u32,
    key: u128,
    latest_call: i64,
    // The path to the current configuration.
    frames: Vec<Frame>,
    trail: Vec<u32>,
    // The results of the last scan.
    candidates: Candidates,
    is_new: bool,
    rank: usize,
    detours: Option<Box<Detours>>,
    detour_bytes: usize,
    memo: Memo,
    at_cuts: Memo,
    is_forgetful: bool,
    /// The state machine's memory use just after the last `Machine::keep_only`.
    kept_bytes: usize,
    seed: u64,
    configurations: u64,
    budget_check: BudgetCheck,
    farthest: Option<(i64, u32)>,
    /// The resource that ran out while looking for useful crashed operations, if any.
    lacked: Option<Resource>,
}

impl Drop for Dfs {
    fn drop(&mut self) {
        let (frames, memo) = (std::mem::take(&mut self.frames), std::mem::take(&mut self.memo));
        discard(self.detour_bytes / size_of::<Detour>() + memo.spendings(), (frames, memo));
    }
}

impl Dfs {
    /// Creates a search for a linearization of `ops` from the state `start`. An operation in `optional` need not take
    /// effect. If it does take effect, it must do so before its return.
    pub fn new(ops: &[Interval], optional: &[Interval], start: u32, seed: u64) -> Self {
        let mut dfs = Self::default();
        dfs.begin(ops, optional, start, seed);
        dfs
    }

    /// Discards the current search and starts a new one. See `new`.
    pub fn begin(&mut self, ops: &[Interval], optional: &[Interval], start: u32, seed: u64) {
        self.remaining.refill(ops);
        self.crashes.refill(ops, optional);
        self.candidates.refill(self.remaining.actions());
        self.state = start;
        self.key = 0;
        self.latest_call = i64::MIN;
        self.frames.clear();
        self.trail.clear();
        self.is_new = true;
        self.rank = 0;
        self.detours = None;
        self.detour_bytes = 0;
        self.memo.clear();
        self.at_cuts.clear();
        self.is_forgetful = false;
        self.kept_bytes = 0;
        self.seed = seed;
        self.configurations = 0;
        self.budget_check.restart();
        self.farthest = None;
        self.lacked = None;
    }

    /// Allows the search to discard unneeded machine states when memory is short.
    ///
    /// Discarding states invalidates their numbers. No other code may therefore hold state numbers from the same
    /// machine.
    pub fn forgetful(mut self) -> Self {
        self.is_forgetful = true;
        self
    }

    pub fn configurations(&self) -> u64 {
        self.configurations
    }

    /// Returns the index of the operation at which the search got stuck.
    ///
    /// This operation is taken from the furthest point that the search reached. Of the operations that remained at that
    /// point, it has the earliest return.
    pub fn stuck_at(&self) -> Option<u32> {
        self.farthest.map(|(_, op)| self.remaining.origin(op))
    }

    /// Resumes the search, and pauses again after exploring `interval` configurations.
    pub fn run(&mut self, machine: &mut impl Machine, limits: Limits, interval: u64) -> Step {
        let pause_at = self.configurations + interval;
        loop {
            if self.is_new {
                self.scan(machine);
                if self.remaining.is_empty() {
                    return Step::Found;
                }
                self.is_new = false;
                self.rank = if self.is_dead_end(machine, limits) { usize::MAX } else { 0 };
                self.configurations += 1;
                if let Some(out_of) = self.budget_check.out_of(self.own_bytes() + machine.bytes(), limits) {
                    return Step::OutOf(out_of);
                }
                if self.configurations >= pause_at {
                    return Step::Paused;
                }
            }
            if self.rank == usize::MAX || !self.advance(machine, limits) {
                if let Some(out_of) = self.lacked.filter(|&lacked| lacked != Resource::Crashes) {
                    return Step::OutOf(out_of);
                }
                if self.rank != usize::MAX {
                    self.record_dead_end();
                }
                match self.frames.pop() {
                    None => return self.lacked.map_or(Step::Exhausted, Step::OutOf),
                    Some(frame) => self.back_to(frame, machine),
                }
            }
        }
    }

    /// Returns the search's memory use, not counting the state machine.
    pub fn own_bytes(&self) -> usize {
        let path = self.frames.capacity() * size_of::<Frame>() + self.trail.capacity() * size_of::<u32>();
        self.memo.bytes() + self.at_cuts.bytes() + self.remaining.bytes() + path + self.detour_bytes
    }

    /// Linearizes every read-only operation that fits the current state. Fills `candidates` with the other operations
    /// that may come next, sorted by return time.
    ///
    /// An operation may come next if no remaining operation returned before it was called. This stays true when another
    /// operation is linearized, so one pass in call order suffices.
    fn scan(&mut self, machine: &mut impl Machine) {
        self.candidates.clear(&self.remaining);
        let safe_until = self.crashes.latest_safe_call(self.latest_call);
        let end = self.remaining.end();
        let mut op = self.remaining.first();
        while op != end && self.remaining.call(op) <= self.candidates.earliest_ret() {
            let action = self.remaining.action(op);
            let next = machine.step(self.state, action);
            let is_safe = self.remaining.call(op) <= safe_until;
            if is_safe && next == Some(self.state) && machine.is_read_only(action) {
                self.lift(op);
            } else {
                self.candidates.add(Candidate { op, next }, is_safe, &self.remaining);
            }
            op = self.remaining.after(op);
        }
        self.candidates.sort_by_return(&self.remaining);
        let first = self.candidates.all().first().map(|first| (self.remaining.ret(first.op), first.op));
        if self.farthest.is_none_or(|(time, _)| first.is_some_and(|(ret, _)| time < ret)) {
            self.farthest = first;
        }
    }

    fn fingerprint(&self) -> u128 {
        self.key ^ fingerprint(self.seed, STATE_SALT | u64::from(self.state))
    }

    fn is_dead_end(&mut self, machine: &mut impl Machine, limits: Limits) -> bool {
        if !self.remaining.is_at_cut() {
            return self.memo.contains(self.fingerprint(), self.crashes.used());
        }
        self.forget_the_past(machine, limits.memory_bytes / 4);
        self.at_cuts.contains(self.fingerprint(), self.crashes.used())
    }

    /// Records that every choice in the current configuration has failed.
    ///
    /// A configuration on the current path cannot recur, so it needs no record. This matters if there are many classes
    /// of crashed operations, because each record has a count for each class.
    fn record_dead_end(&mut self) {
        let key = self.fingerprint();
        let memo = if self.remaining.is_at_cut() { &mut self.at_cuts } else { &mut self.memo };
        memo.insert(key, self.crashes.used());
    }

    /// Frees memory at a *cut*, a point at which no completed operation is open.
    ///
    /// The memo's entries can be discarded, because they matter only if the search backtracks past the cut. The states
    /// on the current path are kept, because backtracking needs them. It needs no other states.
    fn forget_the_past(&mut self, machine: &mut impl Machine, bytes_max: usize) {
        if self.memo.bytes() > bytes_max {
            self.memo.clear();
        }
        if self.is_forgetful && machine.bytes() > bytes_max.max(2 * self.kept_bytes) {
            let mut needed: FastSet<u32> = self.frames.iter().map(|frame| frame.state).collect();
            let detours = self.frames.iter().filter_map(|frame| frame.detours.as_ref());
            needed.extend(detours.flat_map(|detours| detours.iter().map(|detour| detour.next)));
            needed.extend(self.candidates.all().iter().filter_map(|candidate| candidate.next));
            needed.insert(self.state);
            machine.keep_only(&needed);
            self.kept_bytes = machine.bytes();
        }
    }

    /// Tries the next choice at the search's current point. Returns false if every choice has been tried.
    fn advance(&mut self, machine: &mut impl Machine, limits: Limits) -> bool {
        let mut possible = self.candidates.all().iter().filter_map(|candidate| Some((candidate.op, candidate.next?)));
        let choices = possible.clone().count();
        if let Some((op, next)) = possible.nth(self.rank) {
            self.push_frame(self.trail.len());
            self.take(op, next);
            return true;
        }
        if self.crashes.is_empty() {
            return false;
        }
        let detours = match self.detours.take() {
            Some(known) => known,
            None => Box::new(self.find_detours(machine, limits)),
        };
        let Some(detour) = detours.get(self.rank - choices) else { return false };
        let (op, next, trail_len) = (detour.op, detour.next, self.trail.len());
        for &class in &detour.spend {
            self.crashes.spend(class);
            self.trail.push(SPENT | class);
        }
        self.detour_bytes += bytes_of(&detours);
        self.detours = Some(detours);
        self.push_frame(trail_len);
        self.take(op, next);
        true
    }

    fn push_frame(&mut self, trail_len: usize) {
        let (state, latest_call, rank) = (self.state, self.latest_call, self.rank);
        self.frames.push(Frame { trail_len, state, latest_call, rank, detours: self.detours.take() });
    }

    fn take(&mut self, op: u32, next: u32) {
        self.lift(op);
        self.state = next;
        self.is_new = true;
    }

    fn lift(&mut self, op: u32) {
        self.remaining.take(op);
        self.key ^= fingerprint(self.seed, u64::from(op));
        self.latest_call = self.latest_call.max(self.remaining.call(op));
        self.trail.push(op);
    }

    fn back_to(&mut self, frame: Frame, machine: &mut impl Machine) {
        while self.trail.len() > frame.trail_len {
            let Some(step) = self.trail.pop() else { break };
            if step & SPENT != 0 {
                self.crashes.give_back(step & !SPENT);
                continue;
            }
            self.remaining.put_back(step);
            self.key ^= fingerprint(self.seed, u64::from(step));
        }
        self.state = frame.state;
        self.latest_call = frame.latest_call;
        self.rank = frame.rank + 1;
        self.detour_bytes -= frame.detours.as_ref().map_or(0, |detours| bytes_of(detours));
        self.detours = frame.detours;
        self.scan(machine);
    }

    fn find_detours(&mut self, machine: &mut impl Machine, limits: Limits) -> Detours {
        let time = self.latest_call..=self.candidates.earliest_ret();
        let bytes = self.own_bytes();
        let (candidates, remaining, crashes) = (self.candidates.all(), &self.remaining, &self.crashes);
        let branch_point = BranchPoint { state: self.state, time, candidates, remaining, crashes };
        let found = branch_point.detours(machine, &mut self.budget_check, bytes, limits);
        self.lacked = found.out_of.or(self.lacked);
        found.detours
    }
}
