//! The value of each etcd key at each revision, as far as the responses reveal it.
//!
//! A transaction's conditions compare revisions, but registers hold values. This module therefore maps each revision to
//! the value written at that revision.

use std::collections::{BTreeMap, HashMap};

use super::request::{Request, Step};

/// The value of an absent key.
pub const ABSENT: &str = "null";

#[derive(Default)]
pub struct Key<'a> {
    /// The value written at each revision.
    written: BTreeMap<i64, &'a str>,
    /// Maps each value to the number of puts that wrote the value, and to a flag. The flag is true if the revision of
    /// any of those puts is unknown.
    puts: HashMap<&'a str, (usize, bool)>,
    /// The invocation time of the first put.
    pub first_put: Option<i64>,
    has_pending_put: bool,
}

pub struct Versions<'a> {
    pub keys: BTreeMap<&'a str, Key<'a>>,
    /// Maps each lease to the puts that used it. Each put is a (key, value, revision) tuple.
    pub leased: HashMap<i64, Vec<(&'a str, &'a str, i64)>>,
    /// The revisions created by acknowledged requests, in ascending order.
    acknowledged: Vec<i64>,
    /// The number of indeterminate requests that may have created a revision.
    pending: i64,
    last: i64,
}

impl<'a> Versions<'a> {
    pub fn of(requests: &'a [Request]) -> Versions<'a> {
        let mut all =
            Versions { keys: BTreeMap::new(), leased: HashMap::new(), acknowledged: Vec::new(), pending: 0, last: 1 };
        for request in requests {
            let revision = request.revision();
            all.last = all.last.max(revision);
            all.acknowledged.extend((revision > 0 && request.has_written()).then_some(revision));
            let may_write = request.pending().any(|step| !matches!(step, Step::Get(_)));
            all.pending += i64::from(may_write || request.revoked_lease.is_some());
            request.pending().for_each(|step| all.add_write(step, request));
            for (step, outcome) in request.done() {
                if outcome.has_deleted || !matches!(step, Step::Delete { .. }) {
                    all.add_write(step, request);
                }
            }
        }
        for (step, outcome) in requests.iter().flat_map(Request::done) {
            for found in outcome.found.iter().filter(|_| matches!(step, Step::Get(range) if !range.is_keys_only)) {
                all.keys.entry(&found.key).or_default().written.entry(found.revision).or_insert(&found.value);
            }
        }
        all.acknowledged.sort_unstable();
        all.acknowledged.dedup();
        all
    }

    fn add_write(&mut self, step: &'a Step, request: &Request) {
        let revision = request.revision();
        let (key, value) = match step {
            Step::Get(_) => return,
            Step::Delete { key } => (self.keys.entry(key).or_default(), ABSENT),
            Step::Put { key, value, lease } => {
                if *lease != 0 {
                    self.leased.entry(*lease).or_default().push((key, value, revision));
                }
                let key = self.keys.entry(key).or_default();
                let (count, is_pending) = key.puts.entry(value).or_default();
                *count += 1;
                *is_pending |= revision == 0;
                key.has_pending_put |= revision == 0;
                key.first_put.get_or_insert(request.call);
                (key, value.as_str())
            }
        };
        if revision > 0 {
            key.written.insert(revision, value);
        }
    }

    /// Returns true if the store reports more revisions than the recorded requests could have created.
    pub fn lacks_writers(&self) -> bool {
        self.last - 1 > self.acknowledged.len() as i64 + self.pending
    }

    /// Returns the register value for a put of `value` to `key` at `revision`. This is normally `value` itself. If
    /// several puts wrote the same value, the result is `[value, revision]`, which tells the puts apart. That form is
    /// used only if the revisions of all those puts are known.
    pub fn label(&self, key: &str, value: &str, revision: i64) -> String {
        match self.keys.get(key).and_then(|key| key.puts.get(value)) {
            Some((2.., false)) => format!("[{value},{revision}]"),
            _ => value.to_owned(),
        }
    }

    /// Returns the value that was written to `key` at `revision`.
    ///
    /// Returns `None` if the value is unknown. This happens when an indeterminate put may have created the revision,
    /// and no client read the value.
    ///
    /// If no put can have created the revision, returns a placeholder that differs from every written value.
    pub fn modified_at(&self, key: &str, revision: i64) -> Option<String> {
        let known = self.keys.get(key);
        match known.and_then(|key| key.written.get(&revision)) {
            _ if revision == 0 => Some(ABSENT.to_owned()),
            Some(&value) if value != ABSENT => Some(self.label(key, value, revision)),
            None if known.is_some_and(|key| key.has_pending_put) => None,
            _ => Some(format!("{{\"revision\":{revision}}}")),
        }
    }

    /// Returns the revision that last modified the key, as of revision `at`. Returns 0 if the key was absent at `at`.
    ///
    /// Returns `None` if the answer is unknown, because an unacknowledged write may have followed the key's last known
    /// write.
    pub fn last_modified(&self, key: &str, at: i64) -> Option<i64> {
        let last = self.keys.get(key).and_then(|key| key.written.range(1..=at.max(1)).next_back());
        let (since, value) = last.map_or((1, ABSENT), |(&revision, &value)| (revision, value));
        let up_to = |revision| self.acknowledged.partition_point(|&other| other <= revision) as i64;
        (at > 0 && up_to(at) - up_to(since) == at - since).then_some(if value == ABSENT { 0 } else { since })
    }
}
