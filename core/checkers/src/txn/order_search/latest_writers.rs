//! An index of each key's writers. Given a begin or commit, it finds the latest writers known to precede that step.
//!
//! Saturation adds each writer to the index when it visits that writer. A lookup starts at the newest writers and
//! follows links to the writers directly before them, so it usually examines only a few. If many writers are
//! concurrent, the lookup uses a binary search in each chain of transactions instead.
use super::clocks::Clocks;
use super::problem::Problem;
use crate::txn::compressed_rows::Rows;

pub struct Latest {
    /// For each key, the newest versions visited so far. Lookups start at these versions.
    front: Vec<Vec<u32>>,
    /// For each version, the range of `pool` that lists the version's direct predecessors.
    before: Vec<(u32, u32)>,
    pool: Vec<u32>,
    /// For each version, the (chain, position) at which its writer begins.
    begin: Vec<(u32, u32)>,
    /// The versions of each key, grouped by the chain of their writer. `groups` holds each group's range as (chain,
    /// from, to).
    versions: Rows,
    groups: Vec<Vec<(u32, u32, u32)>>,
    seen: Vec<u32>,
    search: u32,
    stack: Vec<u32>,
}

impl Latest {
    pub fn new(problem: &Problem) -> Self {
        let versions = problem.key.len();
        let written: Vec<(u32, u32)> = (0..problem.len())
            .flat_map(|txn| problem.writes.get(txn))
            .map(|&version| (problem.key[version as usize], version))
            .collect();
        let rows = Rows::new(&written, problem.keys);
        let group = |key: u32| {
            let mut groups: Vec<(u32, u32, u32)> = Vec::new();
            for (at, &version) in (0u32..).zip(rows.get(key)) {
                let chain = problem.chain[problem.writer[version as usize] as usize];
                match groups.last_mut() {
                    Some(last) if last.0 == chain => last.2 = at + 1,
                    _ => groups.push((chain, at, at + 1)),
                }
            }
            groups
        };
        Self {
            front: vec![Vec::new(); problem.keys as usize],
            before: vec![(0, 0); versions],
            pool: Vec::new(),
            begin: problem.writer.iter().map(|&writer| problem.place(problem.begin(writer))).collect(),
            groups: (0..problem.keys).map(group).collect(),
            versions: rows,
            seen: vec![0; versions],
            search: 0,
            stack: Vec::new(),
        }
    }

    /// Marks all versions as unvisited, but keeps the links from each version to its predecessors.
    pub fn clear(&mut self) {
        self.front.iter_mut().for_each(Vec::clear);
    }

    /// Fills `found` with the latest versions of `key`. A version is considered only if its writer is known to precede
    /// `point`.
    ///
    /// The version `own` is excluded. If `by_commit` is set, a writer must have committed before `point`. Otherwise it
    /// only needs to have begun.
    pub fn find(
        &mut self,
        (problem, clocks): (&Problem, &Clocks),
        key: u32,
        point: u32,
        (by_commit, own): (bool, u32),
        found: &mut Vec<u32>,
    ) {
        found.clear();
        let later = u32::from(by_commit && problem.is_snapshot());
        let steps_max = 4 * problem.chains() as u32;
        let mut steps = 0;
        self.search += 1;
        self.stack.clear();
        self.stack.extend_from_slice(&self.front[key as usize]);
        while let Some(version) = self.stack.pop() {
            if std::mem::replace(&mut self.seen[version as usize], self.search) == self.search {
                continue;
            }
            steps += 1;
            if steps > steps_max {
                self.by_chain((problem, clocks), key, point, (by_commit, own), found);
                break;
            }
            let (chain, place) = self.begin[version as usize];
            if version != own && clocks.get(point, chain) >= place + later {
                found.push(version);
                continue;
            }
            let (from, to) = self.before[version as usize];
            self.stack.extend_from_slice(&self.pool[from as usize..to as usize]);
        }
        self.keep_latest((problem, clocks), found);
    }

    fn by_chain(
        &self,
        (problem, clocks): (&Problem, &Clocks),
        key: u32,
        point: u32,
        (by_commit, own): (bool, u32),
        found: &mut Vec<u32>,
    ) {
        found.clear();
        let (own_chain, own_place) = problem.place(point);
        let points_each = 1 + u32::from(problem.is_snapshot());
        for &(chain, from, to) in &self.groups[key as usize] {
            let mut known = clocks.get(point, chain);
            if chain == own_chain {
                known = if problem.is_begin(point) { own_place - 1 } else { own_place - 2 };
            }
            let whole = if by_commit { known / points_each } else { known.div_ceil(points_each) };
            let end = problem.first[chain as usize] + whole;
            let versions = &self.versions.get(key)[from as usize..to as usize];
            let place = versions.partition_point(|&version| problem.writer[version as usize] < end);
            let last = place.checked_sub(1).map(|last| versions[last]);
            found.extend(last.filter(|&version| version != own));
        }
    }

    /// Keeps only the latest versions in `found`. Drops a version if it is known to precede another.
    fn keep_latest(&self, (problem, clocks): (&Problem, &Clocks), found: &mut Vec<u32>) {
        let later = u32::from(problem.is_snapshot());
        let mut at = 0;
        while at < found.len() && found.len() > 1 {
            let (chain, place) = self.begin[found[at] as usize];
            let is_before = |&other: &u32| {
                let begin = problem.begin(problem.writer[other as usize]);
                other != found[at] && clocks.get(begin, chain) >= place + later
            };
            if found.iter().any(is_before) {
                found.swap_remove(at);
            } else {
                at += 1;
            }
        }
    }

    /// Marks a version as visited, and stores `latest` as its direct predecessors.
    pub fn insert(&mut self, (problem, clocks): (&Problem, &Clocks), version: u32, point: u32, latest: &[u32]) {
        let from = self.pool.len() as u32;
        self.pool.extend_from_slice(latest);
        self.before[version as usize] = (from, self.pool.len() as u32);
        self.push((problem, clocks), version, point);
    }

    /// Marks a version as visited without changing its stored predecessors.
    pub fn push(&mut self, (problem, clocks): (&Problem, &Clocks), version: u32, point: u32) {
        let later = u32::from(problem.is_snapshot());
        let front = &mut self.front[problem.key[version as usize] as usize];
        let begin = &self.begin;
        front.retain(|&other| {
            let (chain, place) = begin[other as usize];
            clocks.get(point, chain) < place + later
        });
        front.push(version);
    }
}
