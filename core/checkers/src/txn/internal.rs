//! Checks of internal consistency and lost updates.
//!
//! If a read differs from the transaction's earlier reads or writes, it is reported as `internal`. Weak levels allow
//! this, since another transaction may have committed in between. If the read misses the transaction's own write, it is
//! also reported as `missed-own-write`. No level allows that anomaly.
//!
//! Only transactions that access a key more than once are checked.
use super::append::Lists;
use super::finding::{Finding, some};
use super::history::{NONE, Status, Txns};
use super::write_index::Writes;
use crate::intern::FastMap;

/// Finds list reads that contradict their transaction's earlier reads or appends, or that contain one of its later
/// appends.
pub fn lists(txns: &Txns, writes: &Writes, texts: &[&str], lists: &Lists, findings: &mut Vec<Finding>) {
    for &txn in writes.repeating.iter().filter(|&&txn| txns.status[txn as usize] == Status::Ok) {
        for at in txns.span(txn as usize) {
            let mop = &txns.mops[at];
            let mut earlier = writes.before[at];
            if earlier == NONE {
                continue;
            }
            let finding = |name| Finding { name, key: mop.key, value: mop.value, txns: some([txn]) };
            if !mop.is_write {
                if !continues(txns, writes, texts, at) {
                    findings.push(finding("internal"));
                }
                if !ends_with_own_appends(txns, writes, texts, at) {
                    findings.push(finding("missed-own-write"));
                }
                continue;
            }
            let text = texts[mop.value as usize];
            while earlier != NONE {
                let read = &txns.mops[earlier as usize];
                if !read.is_write && lists.holds(mop.key, read.list, writes.of_mop[at], text) {
                    findings.push(finding("future-read"));
                    break;
                }
                earlier = writes.before[earlier as usize];
            }
        }
    }
    lost_updates(txns, writes, findings);
}

/// Returns the transaction's earlier writes to the key of the micro-operation `at`, latest first.
fn own_writes<'t>(txns: &'t Txns, writes: &'t Writes, at: usize) -> impl Iterator<Item = u32> + 't {
    writes.earlier(at).map(|earlier| &txns.mops[earlier]).filter(|mop| mop.is_write).map(|mop| mop.value)
}

/// Returns whether the read `at` saw a list that ends with the earlier appends of the same transaction.
fn ends_with_own_appends(txns: &Txns, writes: &Writes, texts: &[&str], at: usize) -> bool {
    let without = |list, value: u32| match str::strip_suffix(list, texts[value as usize])? {
        "" => Some(""),
        rest => rest.strip_suffix(','),
    };
    own_writes(txns, writes, at).try_fold(txns.mops[at].list, without).is_some()
}

/// Returns whether the read `at` saw a list that agrees with the earlier reads and appends of the same transaction.
fn continues(txns: &Txns, writes: &Writes, texts: &[&str], at: usize) -> bool {
    let mut appended: Vec<&str> = Vec::new();
    let mut known = None;
    let mut earlier = writes.before[at];
    while earlier != NONE {
        let mop = &txns.mops[earlier as usize];
        if !mop.is_write {
            known = Some(mop.list);
            break;
        }
        appended.push(texts[mop.value as usize]);
        earlier = writes.before[earlier as usize];
    }
    appended.reverse();
    let suffix = appended.join(",");
    let list = txns.mops[at].list;
    let rest = if suffix.is_empty() { Some(list) } else { list.strip_suffix(suffix.as_str()) };
    let rest =
        rest.and_then(|rest| if suffix.is_empty() || rest.is_empty() { Some(rest) } else { rest.strip_suffix(',') });
    match known {
        Some(known) => rest == Some(known),
        None => rest.is_some(),
    }
}

/// Finds register reads that contradict their transaction's earlier reads or writes, or that return one of its later
/// writes.
pub fn registers(txns: &Txns, writes: &Writes, findings: &mut Vec<Finding>) {
    for &txn in writes.repeating.iter().filter(|&&txn| txns.status[txn as usize] == Status::Ok) {
        for at in txns.span(txn as usize) {
            let mop = &txns.mops[at];
            let mut earlier = writes.before[at];
            if earlier == NONE {
                continue;
            }
            let finding = |name| Finding { name, key: mop.key, value: mop.value, txns: some([txn]) };
            if !mop.is_write {
                if txns.mops[earlier as usize].value != mop.value {
                    findings.push(finding("internal"));
                }
                if own_writes(txns, writes, at).next().is_some_and(|written| written != mop.value) {
                    findings.push(finding("missed-own-write"));
                }
                continue;
            }
            while earlier != NONE {
                let read = &txns.mops[earlier as usize];
                if !read.is_write && read.value == mop.value {
                    findings.push(finding("future-read"));
                    break;
                }
                earlier = writes.before[earlier as usize];
            }
        }
    }
    lost_updates(txns, writes, findings);
}

/// Finds completed transactions that read the same version of a key and then wrote the key.
fn lost_updates(txns: &Txns, writes: &Writes, findings: &mut Vec<Finding>) {
    let mut first_of: FastMap<(u32, u32), u32> = FastMap::default();
    for &txn in writes.repeating.iter().filter(|&&txn| txns.status[txn as usize] == Status::Ok) {
        for at in txns.span(txn as usize).filter(|&at| txns.mops[at].is_write) {
            let mop = &txns.mops[at];
            let Some(read) = read_before(txns, writes, at) else { continue };
            let is_own = read != NONE && {
                let write = writes.find(mop.key, read);
                write != NONE && writes.txn[write as usize] == txn
            };
            if is_own {
                continue;
            }
            let first = *first_of.entry((mop.key, read)).or_insert(txn);
            if first != txn {
                findings.push(Finding { name: "lost-update", key: mop.key, value: read, txns: some([first, txn]) });
            }
        }
    }
}

/// Returns the value that a transaction first read from a key, before it wrote that key in the micro-operation `at`.
///
/// Returns `None` if there was no such read, or if the transaction had already written the key before `at`.
fn read_before(txns: &Txns, writes: &Writes, at: usize) -> Option<u32> {
    let mut earlier = writes.before[at];
    let mut read = None;
    while earlier != NONE {
        let mop = &txns.mops[earlier as usize];
        if mop.is_write {
            return None;
        }
        read = Some(mop.value);
        earlier = writes.before[earlier as usize];
    }
    read
}
