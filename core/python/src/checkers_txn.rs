//! Python bindings for the transaction checkers.
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use splitbrain_checkers::events::{Events, Malformed};
use splitbrain_checkers::initial::Initial;
use splitbrain_checkers::txn::{
    Anomaly, Assumptions, Emptied, Family, Isolation, Level, Order, Report, Weak, check_appends, check_registers,
};

use crate::budget::Budget;
use crate::checkers_events::{Refusal, Timeline};
use crate::history::History;

pub fn register(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(check_list_append, module)?)?;
    module.add_function(wrap_pyfunction!(check_rw_register, module)?)
}

/// Returns the isolation level to check. `family` names the level, and `order` names the order that transactions must
/// respect.
///
/// Some histories are ordered only within sessions. Such a history is checked with session order instead of `order`,
/// because the tools that write these histories assume session order.
fn level(family: Option<&str>, order: &str, rows: &Timeline<'_>) -> PyResult<Option<Level>> {
    let Some(family) = family else { return Ok(None) };
    let order = match order {
        "values" if rows.has_order() => Order::Nothing,
        "values" | "sessions" => Order::Sessions,
        "real-time" if !rows.has_order() => Order::Sessions,
        "real-time" => Order::RealTime,
        other => return Err(PyValueError::new_err(format!("unknown order {other:?}"))),
    };
    let family = match family {
        "monotonic-atomic-view" => Family::Weak(Weak::MonotonicAtomicView),
        "read-atomic" => Family::Weak(Weak::ReadAtomic),
        "causal" => Family::Weak(Weak::Causal),
        "snapshot-isolation" => Family::Strong(Isolation::Snapshot),
        "serializable" => Family::Strong(Isolation::Serializable),
        other => return Err(PyValueError::new_err(format!("unsupported isolation level {other:?}"))),
    };
    Ok(Some(Level { family, order }))
}

#[pyfunction]
#[pyo3(signature = (history, *, decide, order, initial, seconds, memory_bytes))]
fn check_list_append<'py>(
    py: Python<'py>,
    history: &History,
    decide: Option<&str>,
    order: &str,
    initial: &str,
    seconds: f64,
    memory_bytes: usize,
) -> PyResult<Bound<'py, PyDict>> {
    let rows = Timeline::of_processes(&history.columns);
    let level = level(decide, order, &rows)?;
    let budget = Budget::new(seconds, memory_bytes);
    judge(py, &rows, (initial, true), &budget, |events| check_appends(events, level, budget.bounds()))
}

#[pyfunction]
#[pyo3(signature = (
    history, *, writes_follow_reads, sequential_keys, linearizable_keys, decide, order, initial, seconds, memory_bytes
))]
#[expect(clippy::too_many_arguments, reason = "they are the keyword arguments of a Python function")]
fn check_rw_register<'py>(
    py: Python<'py>,
    history: &History,
    writes_follow_reads: bool,
    sequential_keys: bool,
    linearizable_keys: bool,
    decide: Option<&str>,
    order: &str,
    initial: &str,
    seconds: f64,
    memory_bytes: usize,
) -> PyResult<Bound<'py, PyDict>> {
    let rows = Timeline::of_processes(&history.columns);
    let level = level(decide, order, &rows)?;
    let budget = Budget::new(seconds, memory_bytes);
    let assume = Assumptions { writes_follow_reads, sequential_keys, linearizable_keys };
    judge(py, &rows, (initial, false), &budget, |events| check_registers(events, assume, level, budget.bounds()))
}

/// Runs `check` on a view of the events. In that view, the initial value of every key appears as an empty value.
fn judge<'py, 'a>(
    py: Python<'py>,
    rows: &Timeline<'a>,
    (initial, are_lists): (&str, bool),
    budget: &Budget,
    check: impl Fn(&Emptied<'_, Timeline<'a>>) -> Result<Report, Malformed> + Send + Sync,
) -> PyResult<Bound<'py, PyDict>> {
    let report = py.detach(|| -> Result<_, Refusal> {
        rows.checked()?;
        let events = Emptied::new(rows, &Initial::of(initial), are_lists);
        events.and_then(|events| check(&events)).map_err(|malformed| rows.refusal(malformed))
    })?;
    report_dict(py, rows, &report, budget)
}

fn report_dict<'py>(
    py: Python<'py>,
    rows: &Timeline<'_>,
    report: &Report,
    budget: &Budget,
) -> PyResult<Bound<'py, PyDict>> {
    let dict = PyDict::new(py);
    let counts = PyDict::new(py);
    for &(name, count) in &report.counts {
        let before = counts.get_item(name)?.map_or(Ok(0), |count| count.extract::<usize>())?;
        counts.set_item(name, before + count)?;
    }
    dict.set_item("counts", counts)?;
    let anomalies: Vec<_> =
        report.anomalies.iter().map(|anomaly| anomaly_dict(py, rows, anomaly)).collect::<PyResult<_>>()?;
    dict.set_item("anomalies", anomalies)?;
    dict.set_item("undecided", &report.undecided)?;
    dict.set_item("unconfirmed", &report.unconfirmed)?;
    let is_short = |why: &&String| why.starts_with("out of memory");
    let cap = report.stopped.as_ref().filter(is_short).map_or_else(String::new, |_| budget.cap_text());
    dict.set_item("stopped", report.stopped.as_ref().map(|why| format!("{why}{cap}")))?;
    dict.set_item("txns", report.txns)?;
    dict.set_item("ok", report.ok)?;
    dict.set_item("info", report.info)?;
    dict.set_item("failed", report.failed)?;
    dict.set_item("keys", report.keys)?;
    dict.set_item("edges", report.edges)?;
    dict.set_item("entangled", report.entangled)?;
    dict.set_item("is_strict", report.is_strict)?;
    dict.set_item("by_session", !rows.has_order())?;
    Ok(dict)
}

fn anomaly_dict<'py>(py: Python<'py>, rows: &Timeline<'_>, anomaly: &Anomaly) -> PyResult<Bound<'py, PyDict>> {
    let dict = PyDict::new(py);
    dict.set_item("type", anomaly.name)?;
    dict.set_item("key", &anomaly.key)?;
    dict.set_item("message", &anomaly.message)?;
    dict.set_item("events", rows.events_of(anomaly.rows.iter().copied()))?;
    let step = |step: &splitbrain_checkers::txn::Step| -> PyResult<Bound<'py, PyDict>> {
        let dict = PyDict::new(py);
        dict.set_item("from", rows.index(step.from as usize))?;
        dict.set_item("to", rows.index(step.to as usize))?;
        dict.set_item("kind", step.kind)?;
        dict.set_item("key", &step.key)?;
        dict.set_item("why", &step.why)?;
        Ok(dict)
    };
    dict.set_item("steps", anomaly.steps.iter().map(step).collect::<PyResult<Vec<_>>>()?)?;
    Ok(dict)
}
