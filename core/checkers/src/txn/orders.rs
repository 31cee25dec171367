//! Process order and real-time order, which do not depend on values.
use super::graph::{Edge, PROCESS};
use super::history::{NONE, Status, Txns};
use crate::events::{Events, Kind};
use crate::intern::FastMap;

/// The process order and real-time order of transactions. For each transaction T, `process` holds the next committed
/// transaction of the same process, and `start` holds the first transaction invoked after T completed. An entry is
/// `NONE` if there is no such transaction.
///
/// An indeterminate transaction may take effect at any later time, so it precedes nothing.
pub struct Orders {
    pub process: Vec<u32>,
    pub start: Vec<u32>,
    /// The process-order edges that lead to indeterminate transactions. The `process` field cannot represent these
    /// edges.
    pub extra: Vec<Edge>,
}

pub fn orders(events: &impl Events, txns: &Txns) -> Orders {
    let mut orders = Orders { process: vec![NONE; txns.len()], start: vec![NONE; txns.len()], extra: Vec::new() };
    let mut of_row = vec![NONE; events.len()];
    let mut last: FastMap<u64, u32> = FastMap::default();
    // The transactions completed since the last invocation.
    let mut completed: Vec<u32> = Vec::new();
    let mut next = 0u32;
    let has_order = events.has_order();
    for row in 0..events.len() {
        match events.kind(row) {
            Kind::Invoke if next < txns.len() as u32 && txns.invoke[next as usize] as usize == row => {
                of_row[row] = next;
                let status = txns.status[next as usize];
                let previous = last.entry(events.process(row) as u64).or_insert(NONE);
                match (*previous, status) {
                    (_, Status::Fail) => {}
                    (NONE, Status::Ok) => *previous = next,
                    (NONE, Status::Info) => {}
                    (from, Status::Info) => orders.extra.push(Edge { from, to: next, kind: PROCESS }),
                    (from, Status::Ok) => {
                        orders.process[from as usize] = next;
                        *previous = next;
                    }
                }
                completed.drain(..).for_each(|txn| orders.start[txn as usize] = next);
                next += 1;
            }
            Kind::Ok if has_order => {
                let txn = events.partner(row).map_or(NONE, |invocation| of_row[invocation]);
                completed.extend((txn != NONE).then_some(txn));
            }
            _ => {}
        }
    }
    orders
}
