//! Explains why the appends that were never read have no valid order.
//!
//! The explanation gives the cycle that each order would close. Every edge is confirmed from the events.
use super::points::CHOSEN;
use super::{Steps, choices_of};
use crate::events::Events;
use crate::txn::cycle_class::name_of_alternatives;
use crate::txn::explain::{Anomaly, Explainer, Reason, Step, kind_name, plain};
use crate::txn::graph::WW;

impl<E: Events> Explainer<'_, E> {
    /// Builds an anomaly from alternative `cycles`, at least one of which must exist.
    ///
    /// The anomaly's steps are the edges of the first cycle. Returns `None` if an edge cannot be justified.
    pub(super) fn unordered_appends(&self, cycles: &[Steps]) -> Option<Anomaly> {
        let mut txns: Vec<u32> = cycles.iter().flatten().map(|step| step.0).collect();
        txns.sort_unstable();
        txns.dedup();
        let name = |txn: u32| format!("T{}", txns.partition_point(|&other| other < txn) + 1);
        let shown = |kind: u8| if kind == CHOSEN { WW } else { kind };
        let mut involved = txns.clone();
        let (mut cases, mut explained) = (Vec::new(), Vec::new());
        for cycle in cycles {
            let mut steps = Vec::new();
            for (at, &(from, kind)) in cycle.iter().enumerate() {
                let to = cycle[(at + 1) % cycle.len()].0;
                let (a, b) = (name(from), name(to));
                let reason = match kind {
                    CHOSEN => self.chosen_reason(from, to, (&a, &b)),
                    _ => self.reason(from, to, kind, (&a, &b)),
                }?;
                involved.extend(reason.witnesses);
                let (from, to) = (self.row(from) as u32, self.row(to) as u32);
                steps.push(Step { from, to, kind: kind_name(shown(kind)), key: reason.key, why: reason.why });
            }
            let supposed = |(first, second)| format!("{} commits before {} begins", name(first), name(second));
            let supposed: Vec<String> = choices_of(cycle).into_iter().map(supposed).collect();
            let why: Vec<&str> = steps.iter().map(|step| step.why.as_str()).collect();
            let condition =
                if supposed.is_empty() { "In any case".to_owned() } else { format!("If {}", supposed.join(" and ")) };
            cases.push(format!("{condition}: {}", why.join("; ")));
            explained.push(steps);
        }
        let who: Vec<String> = txns.iter().map(|&txn| format!("{} = {}", name(txn), self.name(txn))).collect();
        let message = format!(
            "{}. Of two transactions that append to one key, one commits before the other begins, even if no read \
             shows which. {}. So in every order some transaction would have to come before itself.",
            who.join("; "),
            cases.join(". ")
        );
        let mut rows: Vec<u32> = involved.iter().map(|&txn| self.row(txn) as u32).collect();
        rows.sort_unstable();
        rows.dedup();
        let name = name_of_alternatives(cycles.iter().map(|cycle| cycle.iter().map(|step| shown(step.1)).collect()));
        Some(Anomaly { name, key: None, message, rows, steps: explained.into_iter().next()? })
    }

    fn chosen_reason(&self, from: u32, to: u32, (a, b): (&str, &str)) -> Option<Reason> {
        let later = self.raw(to);
        let is_shared = |key: &str| later.iter().any(|raw| raw.is_write && raw.key == key);
        let key = plain(self.raw(from).iter().find(|raw| raw.is_write && is_shared(raw.key))?.key);
        let why = format!("{a} comes before {b} in this order of their appends to key {key}");
        Some(Reason { key: Some(key), why, witnesses: Vec::new() })
    }
}
