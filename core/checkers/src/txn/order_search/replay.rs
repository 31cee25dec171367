//! Confirms an order by replaying it.
use super::problem::Problem;
use crate::txn::history::NONE;

/// Returns whether an order of transactions is valid.
///
/// Every read must see the last write. The order must respect each chain and the pairs in `Problem::known`. Under
/// snapshot isolation, writers of the same key must not overlap.
pub fn is_order(problem: &Problem, order: &[u32]) -> bool {
    let mut place = vec![NONE; problem.points()];
    for (at, &point) in (0u32..).zip(order) {
        if std::mem::replace(&mut place[point as usize], at) != NONE {
            return false;
        }
    }
    let mut current = vec![NONE; problem.keys as usize];
    let mut written = vec![0u32; problem.keys as usize];
    for (at, &point) in (0u32..).zip(order) {
        let txn = problem.txn(point);
        let is_first = point == 0;
        if !is_first && place[problem.previous(point) as usize] >= at {
            return false;
        }
        if problem.is_begin(point) {
            let is_current = |&version: &u32| current[problem.key[version as usize] as usize] == version;
            if !problem.reads.get(txn).iter().all(is_current) {
                return false;
            }
        }
        if problem.is_commit(point) {
            for &version in problem.writes.get(txn) {
                let key = problem.key[version as usize] as usize;
                if problem.is_snapshot() && written[key] > place[problem.begin(txn) as usize] {
                    return false;
                }
                (current[key], written[key]) = (version, at);
            }
        }
    }
    let is_kept = |&(from, to): &(u32, u32)| place[problem.commit(from) as usize] < place[problem.begin(to) as usize];
    order.len() == problem.points() && problem.known.iter().all(is_kept)
}
