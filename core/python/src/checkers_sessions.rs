//! Python bindings for checking session guarantees, sequential consistency and causal consistency.
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use splitbrain_checkers::events::Events;
use splitbrain_checkers::register::{
    Action, Decision, FailedCas, Labels, Reading, Register, RegisterHistory, RegisterOp, Registers, by_zones,
};
use splitbrain_checkers::sessions::{
    Guarantee, Obstacle, Outcome, Proof, SessionHistory, is_from_nowhere, judge, prove,
};

use crate::budget::Budget;
use crate::checkers_events::{Refusal, Timeline};
use crate::history::History;

pub fn register(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(check_sessions, module)?)
}

fn guarantee(name: &str) -> PyResult<Guarantee> {
    Ok(match name {
        "monotonic-reads" => Guarantee::MonotonicReads,
        "monotonic-writes" => Guarantee::MonotonicWrites,
        "read-your-writes" => Guarantee::ReadYourWrites,
        "writes-follow-reads" => Guarantee::WritesFollowReads,
        "pram" => Guarantee::Pram,
        "causal" => Guarantee::Causal,
        "sequential" => Guarantee::Sequential,
        other => return Err(PyValueError::new_err(format!("unknown guarantee {other:?}"))),
    })
}

/// The result of checking one guarantee on a whole history.
struct Answer {
    verdict: &'static str,
    kind: &'static str,
    text: String,
    rows: Vec<u32>,
    ops: usize,
    sessions: usize,
    keys: usize,
}

#[pyfunction]
#[pyo3(signature = (history, *, guarantee, initial, seconds, memory_bytes))]
fn check_sessions<'py>(
    py: Python<'py>,
    history: &History,
    guarantee: &str,
    initial: &str,
    seconds: f64,
    memory_bytes: usize,
) -> PyResult<Bound<'py, PyDict>> {
    let wanted = self::guarantee(guarantee)?;
    let reading = Reading { initial, failed_cas: FailedCas::Ignore, has_cas: true };
    let budget = Budget::new(seconds, memory_bytes);
    let rows = Timeline::new(&history.columns);
    let answer = py.detach(|| -> Result<Answer, Refusal> {
        rows.checked()?;
        let registers = Registers::read(&rows, &reading).map_err(|malformed| rows.refusal(malformed))?;
        Ok(answer(&rows, registers.all(), wanted, &budget))
    })?;
    let dict = PyDict::new(py);
    dict.set_item("verdict", answer.verdict)?;
    dict.set_item("type", answer.kind)?;
    dict.set_item("message", answer.text)?;
    dict.set_item("events", rows.events_of(answer.rows))?;
    dict.set_item("ops", answer.ops)?;
    dict.set_item("sessions", answer.sessions)?;
    dict.set_item("keys", answer.keys)?;
    Ok(dict)
}

fn answer(rows: &Timeline<'_>, registers: &[Register<'_, Timeline<'_>>], wanted: Guarantee, budget: &Budget) -> Answer {
    let limits = budget.limits();
    let ops = registers.iter().map(|register| register.history.ops.len()).sum();
    let histories = registers.iter().map(|register| &register.history);
    let mut answer = Answer {
        verdict: "unknown",
        kind: "",
        text: String::new(),
        rows: Vec::new(),
        ops,
        sessions: 0,
        keys: registers.len(),
    };
    if let Some(proof) = registers.iter().find_map(Register::contradiction) {
        let rows = proof.ops.iter().map(|op| op.id).collect();
        return Answer { verdict: "violation", kind: proof.kind, text: proof.text, rows, ..answer };
    }
    let history = match SessionHistory::new(histories, |id| rows.process(id as usize)) {
        Ok(history) => history,
        Err(Obstacle::FromNowhere { key, observer }) => {
            let description = describe_op(&registers[key as usize], observer);
            let process = rows.process(observer as usize);
            let text = format!("Process {process} {description}, but that value was never written.");
            if !is_from_nowhere(&registers[key as usize].history, observer) {
                return Answer { verdict: "unconfirmed", text, rows: vec![observer], ..answer };
            }
            return Answer { verdict: "violation", kind: "thin-air-read", text, rows: vec![observer], ..answer };
        }
        Err(Obstacle::NotUnique { key, observer }) => {
            let description = describe_op(&registers[key as usize], observer);
            let process = rows.process(observer as usize);
            answer.text = format!(
                "process {process} {description}, which was written more than once, so it is unknown which write it saw"
            );
            return answer;
        }
    };
    answer.sessions = history.sessions.len();
    // Per-key linearizability implies global linearizability, which implies sequential consistency.
    if wanted == Guarantee::Sequential && registers.iter().all(is_linearizable) {
        answer.verdict = "holds";
        return answer;
    }
    match judge(&history, wanted, limits) {
        Outcome::Holds => answer.verdict = "holds",
        Outcome::OutOfBudget => answer.text = format!("out of time or memory{}", budget.cap_text()),
        Outcome::Violated(reason) => {
            let events = match prove(&history, wanted, &reason, limits) {
                Proof::Events(events) => {
                    answer.verdict = "violation";
                    answer.kind = "session-order";
                    events
                }
                Proof::Refuted(events) => {
                    answer.verdict = "unconfirmed";
                    events
                }
                Proof::TooLarge(size) => {
                    answer.text = format!(
                        "a violation was found, but it has too many operations for an independent check to confirm it \
                         ({size} after shrinking)"
                    );
                    return answer;
                }
            };
            answer.rows = events.iter().map(|&event| history.events[event as usize].id).collect();
            answer.text = describe_sessions(rows, registers, &history, &events);
        }
    }
    answer
}

fn is_linearizable(register: &Register<'_, Timeline<'_>>) -> bool {
    by_zones(&register.history, register).is_some_and(|verdict| verdict.outcome == Decision::Linearizable)
}

/// Describes the operations of each session, in session order.
fn describe_sessions(
    rows: &Timeline<'_>,
    registers: &[Register<'_, Timeline<'_>>],
    history: &SessionHistory,
    events: &[u32],
) -> String {
    let mut parts: Vec<String> = Vec::new();
    for group in events.chunk_by(|&a, &b| history.events[a as usize].session == history.events[b as usize].session) {
        let descriptions: Vec<String> = group
            .iter()
            .map(|&event| &history.events[event as usize])
            .map(|event| describe_op(&registers[event.key as usize], event.id))
            .collect();
        let id = history.events[group[0] as usize].id;
        parts.push(format!("process {} {}", rows.process(id as usize), descriptions.join(", then ")));
    }
    let mut text = parts.join("; ");
    if let Some(first) = text.get(..1).map(str::to_uppercase) {
        text.replace_range(..1, &first);
    }
    text.push('.');
    text
}

/// Describes one operation, for example "read 7 from key x", "wrote 9 to key x" or "changed key x from 7 to 9".
fn describe_op(register: &Register<'_, Timeline<'_>>, id: u32) -> String {
    let RegisterHistory { ops, .. } = &register.history;
    let key = register.key.map_or_else(|| "the register".to_owned(), |key| format!("key {key}"));
    let action = ops.iter().find(|op: &&RegisterOp| op.id == id).map(|op| op.action);
    match action {
        Some(Action::Read(value)) => format!("read {} from {key}", register.value(value)),
        Some(Action::Write(value)) => format!("wrote {} to {key}", register.value(value)),
        Some(Action::Cas(from, to)) => format!("changed {key} from {} to {}", register.value(from), register.value(to)),
        Some(Action::Not(_)) | None => format!("accessed {key}"),
    }
}
