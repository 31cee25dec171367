//! The entry points for checking the transactions of a history.
use std::time::{Duration, Instant};

use super::append::Lists;
use super::cycles::{Cycles, Effort, cycles};
use super::explain::{Anomaly, Evidence, Explainer};
use super::finding::{Dependencies, Finding};
use super::graph::{Edge, Graph, WW};
use super::history::{Dialect, NONE, Status, Txns};
use super::level::{Family, Level};
use super::order_search::{Effort as SearchEffort, Isolation, is_strict};
use super::orders::{Orders, orders};
use super::register::Registers;
use super::sessions::Sessions;
use super::strong_levels::{Strong, decide, facts};
use super::unread_appends;
use super::versions::Assumptions;
use super::weak_levels::{self, WeakAnswer};
use super::write_index::Writes;
use crate::events::{Events, Malformed};

#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    pub deadline: Instant,
    pub memory_bytes: usize,
}

impl Bounds {
    pub fn within(seconds: Duration, memory_bytes: usize) -> Self {
        Self { deadline: Instant::now() + seconds, memory_bytes }
    }

    fn is_over(&self) -> bool {
        Instant::now() > self.deadline
    }
}

/// The maximum number of anomalies reported in full, per name. All anomalies are counted.
pub const REPORTED_MAX: usize = 16;

/// The step limit for finding example cycles of one class. All strongly connected components share this limit.
const STEPS_MAX: usize = 4_000_000;

#[derive(Default)]
pub struct Report {
    pub anomalies: Vec<Anomaly>,
    /// The count of each kind of anomaly, in order of discovery.
    pub counts: Vec<(&'static str, usize)>,
    /// The kinds of dependency cycle for which the search was inconclusive.
    pub undecided: Vec<&'static str>,
    /// The names of the anomalies that failed independent confirmation. This indicates a bug in the analysis or in the
    /// confirmation.
    pub unconfirmed: Vec<&'static str>,
    pub stopped: Option<String>,
    pub txns: usize,
    pub ok: usize,
    pub info: usize,
    pub failed: usize,
    pub keys: usize,
    pub edges: usize,
    /// The number of transactions that are part of a dependency cycle.
    pub entangled: usize,
    /// True if the history is strictly serializable, in which case every isolation level holds.
    pub is_strict: bool,
}

impl Report {
    /// Returns whether `level` is still undecided. Returns false if the check was stopped or an anomaly violates the
    /// level.
    fn leaves_open(&self, level: Level) -> bool {
        self.stopped.is_none() && !self.counts.iter().any(|&(name, _)| level.is_broken_by(name))
    }

    /// Adds the result of the search for a transaction order to the report.
    fn conclude(&mut self, result: Strong) {
        match result {
            Strong::Holds => {}
            Strong::Open(why) => self.stopped = Some(why),
            Strong::Broken(anomaly) => {
                let name = anomaly.as_ref().map_or("G2-item", |anomaly| anomaly.name);
                self.add_anomalies([(name, anomaly)].into_iter(), [(name, 1)]);
            }
        }
    }

    /// Adds anomalies and their counts to the report.
    ///
    /// `judged` holds the name of each anomaly, and the anomaly itself if the independent check confirmed it. The names
    /// of rejected anomalies are added to `unconfirmed`. If all anomalies with some name were rejected, the report has
    /// no count for that name.
    fn add_anomalies(
        &mut self,
        judged: impl Iterator<Item = (&'static str, Option<Anomaly>)>,
        counts: impl IntoIterator<Item = (&'static str, usize)>,
    ) {
        let (from, unconfirmed_from) = (self.anomalies.len(), self.unconfirmed.len());
        for (name, anomaly) in judged {
            match anomaly {
                Some(anomaly) => self.anomalies.push(anomaly),
                None => self.unconfirmed.push(name),
            }
        }
        for (name, count) in counts {
            let refused = self.unconfirmed[unconfirmed_from..].iter().filter(|&&other| other == name).count();
            if refused == 0 || self.anomalies[from..].iter().any(|anomaly| anomaly.name == name) {
                self.counts.push((name, count - refused.min(count)));
            }
        }
    }
}

/// Checks a list-append history for cycles, and decides whether it satisfies `level`.
pub fn check_appends<E: Events>(events: &E, level: Option<Level>, bounds: Bounds) -> Result<Report, Malformed> {
    let (txns, mut values) = match read(events, Dialect::Append, bounds)? {
        Ok(read) => read,
        Err(why) => return Ok(stopped(why)),
    };
    let writes = Writes::index(&txns)?;
    if bounds.is_over() {
        return Ok(stopped(TOO_LATE));
    }
    let mut lists = Lists::new(&txns, writes, &mut values);
    let (dependencies, texts) = lists.dependencies(values);
    let evidence = Evidence::Lists { longest: &lists.longest };
    let explainer = Explainer::new(events, &txns, &texts, evidence);
    let orders = orders(events, &txns);
    let weak = weak_answer(&txns, &lists.writes, Some(&texts), &dependencies, &orders, level, bounds);
    let snapshots = level.filter(|level| level.family == Family::Strong(Isolation::Snapshot));
    let unread = snapshots.map(|level| (level, lists.unread(&dependencies.is_node)));
    let (mut report, graph) = judge(&txns, dependencies, orders, &explainer, bounds);
    report_weak(weak, &explainer, &mut report);
    // At the other supported levels, any order of a graph without forbidden cycles also orders the unread appends.
    if let Some((level, unread)) = unread.filter(|&(level, _)| report.entangled > 0 && report.leaves_open(level)) {
        report.conclude(unread_appends::decide(&explainer, &graph, &unread, level.order, bounds.deadline));
    }
    Ok(report)
}

/// Checks a register history for cycles of known dependencies, and decides whether it satisfies `level`.
pub fn check_registers<E: Events>(
    events: &E,
    assume: Assumptions,
    level: Option<Level>,
    bounds: Bounds,
) -> Result<Report, Malformed> {
    let (mut txns, values) = match read(events, Dialect::Register, bounds)? {
        Ok(read) => read,
        Err(why) => return Ok(stopped(why)),
    };
    let registers = Registers::new(&txns, Writes::index(&txns)?);
    if bounds.is_over() {
        return Ok(stopped(TOO_LATE));
    }
    let orders = orders(events, &txns);
    if is_strict(&txns, &registers, &orders, &completions(events, &txns, &registers.is_node)) {
        return Ok(Report { is_strict: true, ..summary(&txns) });
    }
    if bounds.is_over() {
        return Ok(stopped(TOO_LATE));
    }
    let processes: Vec<i64> = txns.invoke.iter().map(|&row| events.process(row as usize)).collect();
    let (dependencies, inferred) = registers.dependencies(&txns, &orders, &processes, assume);
    let texts = values.into_texts();
    let explainer =
        Explainer::new(events, &txns, &texts, Evidence::Registers { registers: &registers, order: inferred, assume });
    let weak = weak_answer(&txns, &registers.writes, None, &dependencies, &orders, level, bounds);
    let strong = level.and_then(Level::strong).map(|strong| (strong, facts(events, &txns, &registers, &orders)));
    let (mut report, _) = judge(&txns, dependencies, orders, &explainer, bounds);
    report_weak(weak, &explainer, &mut report);
    if let Some(((isolation, order), facts)) = strong.filter(|_| level.is_some_and(|level| report.leaves_open(level))) {
        // Free the largest structures, since the search needs memory.
        drop(explainer);
        drop((registers, texts));
        txns.mops = Vec::new();
        let explainer = Explainer::new(events, &txns, &[], Evidence::Events);
        let effort = SearchEffort { deadline: bounds.deadline, memory_bytes: bounds.memory_bytes };
        report.conclude(decide(&explainer, &facts, isolation, order, &effort));
    }
    Ok(report)
}

/// Checks a weak isolation level. Returns `None` if `level` is not a weak level, and `Some(None)` if time runs out.
fn weak_answer(
    txns: &Txns,
    writes: &Writes,
    list_values: Option<&[&str]>,
    found: &Dependencies,
    orders: &Orders,
    level: Option<Level>,
    bounds: Bounds,
) -> Option<Option<WeakAnswer>> {
    let Some(Level { family: Family::Weak(weak), order }) = level else { return None };
    let sessions = Sessions::new(txns, writes, list_values, &found.is_node, orders, order);
    let known: Vec<Edge> = found.edges.iter().filter(|edge| edge.kind == WW).copied().collect();
    Some(weak_levels::check(weak, order, &sessions, &known, bounds.deadline, REPORTED_MAX))
}

fn report_weak<E: Events>(answer: Option<Option<WeakAnswer>>, explainer: &Explainer<E>, report: &mut Report) {
    match answer {
        None => {}
        Some(None) => {
            report.stopped =
                Some("out of time while computing the orderings that the isolation level requires".to_owned())
        }
        Some(Some(answer)) => {
            report.add_anomalies(
                answer.witnesses.iter().map(|cycle| (cycle.name, explainer.weak_cycle(cycle))),
                answer.counts,
            );
        }
    }
}

/// Returns the transactions that are graph nodes, in completion order. An indeterminate transaction is sorted by the
/// time at which its client gave up, which is only a guess at when it took effect.
fn completions(events: &impl Events, txns: &Txns, is_node: &[bool]) -> Vec<u32> {
    let mut of_row = vec![NONE; events.len()];
    for txn in (0..txns.len()).filter(|&txn| is_node[txn]) {
        if let Some(row) = events.partner(txns.invoke[txn] as usize) {
            of_row[row] = txn as u32;
        }
    }
    of_row.retain(|&txn| txn != NONE);
    of_row
}

const TOO_LARGE: &str = "out of memory before the first transaction was checked";
const TOO_LATE: &str = "out of time before the search for anomalies";

fn stopped(why: &str) -> Report {
    Report { stopped: Some(why.to_owned()), ..Report::default() }
}

/// Parses the transactions. Fails with a reason if the analysis would exceed the memory limit, or if time runs out.
pub(super) fn read<'a, E: Events>(
    events: &'a E,
    dialect: Dialect,
    bounds: Bounds,
) -> Result<Result<(Txns<'a>, crate::intern::Interner<'a>), &'static str>, Malformed> {
    // The measured peak memory for a transaction of a few micro-operations.
    const BYTES_PER_TXN: usize = 600;
    const BYTES_PER_MOP: usize = 240;
    if events.len() / 2 * BYTES_PER_TXN > bounds.memory_bytes {
        return Ok(Err(TOO_LARGE));
    }
    let Some(read) = Txns::read(events, dialect, bounds.deadline)? else { return Ok(Err(TOO_LATE)) };
    Ok(if read.0.mops.len() * BYTES_PER_MOP <= bounds.memory_bytes { Ok(read) } else { Err(TOO_LARGE) })
}

fn judge<E: Events>(
    txns: &Txns,
    mut found: Dependencies,
    orders: Orders,
    explainer: &Explainer<E>,
    bounds: Bounds,
) -> (Report, Graph) {
    let mut report = summary(txns);
    findings(std::mem::take(&mut found.findings), explainer, &mut report);
    found.edges.extend(orders.extra);
    report.edges = found.edges.len();
    let region = vec![0; txns.len()];
    let graph = Graph::new(txns.len() as u32, found.nodes, &found.edges, orders.process, orders.start, region);
    drop(found);
    let effort = Effort { deadline: bounds.deadline, witnesses_max: REPORTED_MAX, steps_max: STEPS_MAX };
    if bounds.is_over() {
        report.stopped = Some("out of time before the search for cycles".to_owned());
        return (report, graph);
    }
    match cycles(&graph, &effort) {
        None => report.stopped = Some("out of time while classifying the dependency cycles".to_owned()),
        Some(cycles) => report_cycles(cycles, explainer, &mut report),
    }
    (report, graph)
}

fn summary(txns: &Txns) -> Report {
    let count = |status| txns.status.iter().filter(|&&other| other == status).count();
    Report {
        txns: txns.len(),
        ok: count(Status::Ok),
        info: count(Status::Info),
        failed: count(Status::Fail),
        keys: keys_used(txns),
        ..Report::default()
    }
}

fn keys_used(txns: &Txns) -> usize {
    let mut used = vec![false; txns.keys.len()];
    txns.mops.iter().for_each(|mop| used[mop.key as usize] = true);
    used.into_iter().filter(|&is_used| is_used).count()
}

fn findings<E: Events>(mut all: Vec<Finding>, explainer: &Explainer<E>, report: &mut Report) {
    all.sort_unstable();
    all.dedup();
    let groups = || all.chunk_by(|a, b| a.name == b.name);
    let writers = explainer.writers(groups().flat_map(|group| group.iter().take(REPORTED_MAX)));
    for group in groups() {
        let explain = |finding| explainer.confirm(finding, &writers).map(|finding| explainer.finding(&finding));
        let judged = group.iter().take(REPORTED_MAX).map(|finding| (finding.name, explain(finding)));
        report.add_anomalies(judged, [(group[0].name, group.len())]);
    }
}

fn report_cycles<E: Events>(cycles: Cycles, explainer: &Explainer<E>, report: &mut Report) {
    report.add_anomalies(cycles.witnesses.iter().map(|cycle| (cycle.name(), explainer.cycle(cycle))), cycles.counts);
    report.undecided = cycles.undecided;
    report.entangled = cycles.entangled;
}
