//! Builds the text of a proof. The text lists the transactions, explains why each forced order of two writers must
//! hold, and ends with the cycle.
use super::{Edge, Proof, Refuted, Search};
use crate::events::Events;
use crate::txn::cycle_class::name_of_alternatives;
use crate::txn::explain::{Anomaly, Step, kind_name, plain, short};
use crate::txn::graph::{PROCESS, REALTIME, WR, WW};

impl<'a, E: Events> Search<'_, 'a, E> {
    pub fn explain(&self, proof: &Proof<'a>, cycle: &[Edge<'a>]) -> Anomaly {
        let mut order: Vec<usize> = cycle.iter().map(|edge| edge.from).collect();
        let mut used: Vec<usize> = Vec::new();
        let mut waiting: Vec<usize> = cycle.iter().filter_map(|edge| edge.because).collect();
        while let Some(refuted) = waiting.pop() {
            if !used.contains(&refuted) {
                used.push(refuted);
                waiting.extend(proof.refuted[refuted].cycle.iter().filter_map(|edge| edge.because));
            }
        }
        used.sort_unstable();
        for &at in &used {
            order.extend(proof.refuted[at].cycle.iter().map(|edge| edge.from));
            order.extend(proof.refuted[at].given.iter().flat_map(|&(one, other)| [one, other]));
        }
        let mut seen = vec![false; self.members.len()];
        order.retain(|&member| !std::mem::replace(&mut seen[member], true));
        let names: Vec<String> = (0..self.members.len())
            .map(|member| order.iter().position(|&other| other == member).map_or(0, |at| at + 1))
            .map(|number| format!("T{number}"))
            .collect();
        let mut steps: Vec<Step> = cycle.iter().map(|edge| self.step(edge, &names)).collect();
        let who = order.iter().map(|&member| format!("{} = {}", names[member], self.explainer.name(self.txns[member])));
        let choices: Vec<String> = used.iter().map(|&at| self.choice(&proof.refuted[at], &names)).collect();
        let why: Vec<String> = steps.iter().map(|step| step.why.clone()).collect();
        let first = if choices.is_empty() { String::new() } else { format!("{}. So ", choices.join(". ")) };
        let message = format!(
            "{}. {first}{}. So each of them would have to come before itself.",
            who.collect::<Vec<_>>().join("; "),
            why.join("; ")
        );
        // A step may be shown on its own, so it includes its justification and identifies the other transactions.
        let process = |member: usize| self.explainer.events.process(self.explainer.row(self.txns[member]));
        let is_shown = |member: usize| cycle.iter().any(|edge| edge.from == member);
        let full = |(member, name): (usize, &String)| match is_shown(member) {
            true => name.clone(),
            false => format!("{name} (process {})", process(member)),
        };
        let names: Vec<String> = names.iter().enumerate().map(full).collect();
        for (step, edge) in steps.iter_mut().zip(cycle) {
            if let Some(at) = edge.because {
                step.why = format!("{}. {}", step.why, self.choice(&proof.refuted[at], &names));
            }
        }
        let cycles = used.iter().map(|&at| proof.refuted[at].cycle.as_slice()).chain([cycle]);
        let name = name_of_alternatives(cycles.map(|cycle| cycle.iter().map(|edge| edge.kind).collect()));
        let mut keys: Vec<&str> = cycle.iter().filter_map(|edge| edge.about.map(|about| about.0)).collect();
        keys.sort_unstable();
        keys.dedup();
        let mut rows: Vec<u32> = order.iter().map(|&member| self.explainer.row(self.txns[member]) as u32).collect();
        rows.sort_unstable();
        let key = if keys.len() == 1 { Some(plain(keys[0])) } else { None };
        Anomaly { name, key, message, rows, steps }
    }

    fn choice(&self, refuted: &Refuted<'a>, names: &[String]) -> String {
        let shown = refuted.cycle.iter().filter(|edge| !(refuted.is_direct() && edge.is_assumed));
        let why: Vec<String> = shown.map(|edge| self.step(edge, names).why).collect();
        let given = refuted.given.iter();
        let given = given.map(|&(one, other)| format!("if {} comes before {}, ", names[one], names[other]));
        let (first, second) = (&names[refuted.first], &names[refuted.second]);
        let (given, why) = (given.collect::<String>(), why.join("; "));
        if refuted.is_direct() {
            return format!("{given}{why}");
        }
        format!("{given}{second} comes before {first}, because the opposite order is impossible: {why}")
    }

    fn step(&self, edge: &Edge<'a>, names: &[String]) -> Step {
        let (from, to) = (self.txns[edge.from], self.txns[edge.to]);
        let (a, b) = (names[edge.from].as_str(), names[edge.to].as_str());
        let row = |txn| self.explainer.row(txn) as u32;
        let kind = kind_name(edge.kind);
        let why = match (edge.kind, edge.about) {
            (PROCESS, _) => self.explainer.process_reason(from, to, (a, b)).map(|reason| reason.why),
            (REALTIME, _) => self.explainer.realtime_reason(from, to, (a, b)).map(|reason| reason.why),
            (WR, _) => self.explainer.wr_reason(from, to, (a, b)).map(|reason| reason.why),
            (_, Some((key, value, later))) => {
                let verb = if edge.kind == WW { "wrote" } else { "read" };
                let (key, value, later) = (plain(key), short(value, 60), short(later, 60));
                let over = if value == "null" { " over the initial state" } else { " after that" };
                Some(format!(
                    "{a} comes before {b}, because on key {key} {a} {verb} {value}, and {b} wrote {later}{over}"
                ))
            }
            _ => None,
        };
        let key = edge.about.map(|about| plain(about.0));
        Step { from: row(from), to: row(to), kind, key, why: why.unwrap_or_default() }
    }
}
