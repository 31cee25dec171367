//! Python bindings for checking objects other than registers.
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use splitbrain_checkers::fast_verdict::FastVerdict;
use splitbrain_checkers::initial::Initial;
use splitbrain_checkers::limits::Limits;
use splitbrain_checkers::locks;
use splitbrain_checkers::model::BEFORE;
use splitbrain_checkers::models::{Counter, Kv, MultiRegister, Permits, PriorityQueue, Queue, Readable, Set, Stack};
use splitbrain_checkers::monitors::Monitored;
use splitbrain_checkers::objects::{self, Finding, Method, Object};

use crate::budget::Budget;
use crate::checkers_custom::PythonModel;
use crate::checkers_events::Timeline;
use crate::checkers_register::{SKIPPED, fast_verdict_text, stopped_text};
use crate::history::History;

pub fn register(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(check_objects, module)?)?;
    module.add_function(wrap_pyfunction!(decide_objects, module)?)?;
    module.add_function(wrap_pyfunction!(check_custom, module)?)?;
    module.add_function(wrap_pyfunction!(decide_custom, module)?)
}

/// The result of checking one key. The same type is used for every model.
struct Answer {
    key: Option<String>,
    ops: usize,
    method: Method,
    finding: Finding,
}

/// The name of an object type and the initial state of its objects.
struct Type<'a> {
    name: &'a str,
    permits: u32,
    initial: &'a str,
    /// The operations applied before the history begins, as (function, argument) pairs.
    before: &'a [(String, String)],
}

#[pyfunction]
#[pyo3(signature = (history, *, model, permits, seconds, memory_bytes, initial = "null", before = Vec::new()))]
#[expect(clippy::too_many_arguments, reason = "they are the keyword arguments of a Python function")]
fn check_objects<'py>(
    py: Python<'py>,
    history: &History,
    model: &str,
    permits: u32,
    seconds: f64,
    memory_bytes: usize,
    initial: &str,
    before: Vec<(String, String)>,
) -> PyResult<Vec<Bound<'py, PyDict>>> {
    let budget = Budget::new(seconds, memory_bytes);
    let limits = budget.limits();
    let rows = Timeline::new(&history.columns);
    let of = Type { name: model, permits, initial, before: &before };
    let answers = py.detach(|| of_type(&of, Answers { rows: &rows, limits }))?;
    answers.iter().map(|answer| answer.to_dict(py, &rows, &budget)).collect()
}

#[pyfunction]
#[pyo3(signature = (history, *, model, permits, seconds, memory_bytes, initial = "null", before = Vec::new()))]
#[expect(clippy::too_many_arguments, reason = "they are the keyword arguments of a Python function")]
fn decide_objects(
    py: Python<'_>,
    history: &History,
    model: &str,
    permits: u32,
    seconds: f64,
    memory_bytes: usize,
    initial: &str,
    before: Vec<(String, String)>,
) -> PyResult<Option<&'static str>> {
    let limits = Budget::new(seconds, memory_bytes).limits();
    let rows = Timeline::new(&history.columns);
    let of = Type { name: model, permits, initial, before: &before };
    Ok(py.detach(|| of_type(&of, FastVerdicts { rows: &rows, limits }))?.map(fast_verdict_text))
}

/// A check that can run with the model of any object type.
trait Question: Sized {
    type Answer;
    fn ask<M: Monitored + Clone + Send>(
        self,
        model: &M,
        by_key: bool,
        before: &[(String, String)],
    ) -> PyResult<Self::Answer>;

    /// Like `ask`, for a lock, whose refusals are checked too.
    fn ask_lock(self, model: Permits, before: &[(String, String)]) -> PyResult<Self::Answer>;
}

/// Runs `question`, which is a check, with the model of the given object type.
fn of_type<Q: Question>(of: &Type<'_>, question: Q) -> PyResult<Q::Answer> {
    let before = of.before;
    match of.name {
        "kv" => question.ask(&Kv::default(), true, before),
        "set" => question.ask(&Set::default(), true, before),
        "counter" => question.ask(&Counter, true, before),
        "mutex" => question.ask_lock(Permits { all: 1 }, before),
        "semaphore" => question.ask_lock(Permits { all: of.permits }, before),
        "queue" => question.ask(&Queue::default(), true, before),
        "priority-queue" => question.ask(&PriorityQueue, true, before),
        "stack" => question.ask(&Stack::default(), true, before),
        "multi-register" => question.ask(&MultiRegister::holding(Initial::of(of.initial)), false, before),
        other => Err(PyValueError::new_err(format!("unknown model {other:?}"))),
    }
}

struct Answers<'a> {
    rows: &'a Timeline<'a>,
    limits: Limits,
}

impl Question for Answers<'_> {
    type Answer = Vec<Answer>;

    fn ask<M: Monitored + Clone + Send>(
        self,
        model: &M,
        by_key: bool,
        before: &[(String, String)],
    ) -> PyResult<Vec<Answer>> {
        let objects = read(self.rows, model, by_key, before)?;
        let findings = objects::check(self.rows, &objects, self.limits);
        Ok(objects.iter().zip(findings).map(Answer::of).collect())
    }

    fn ask_lock(self, model: Permits, before: &[(String, String)]) -> PyResult<Vec<Answer>> {
        let objects = read(self.rows, &model, true, before)?;
        let findings = locks::check(self.rows, &objects, self.limits);
        Ok(objects.iter().zip(findings).map(Answer::of).collect())
    }
}

struct FastVerdicts<'a> {
    rows: &'a Timeline<'a>,
    limits: Limits,
}

impl Question for FastVerdicts<'_> {
    type Answer = Option<FastVerdict>;

    fn ask<M: Monitored + Clone + Send>(
        self,
        model: &M,
        by_key: bool,
        before: &[(String, String)],
    ) -> PyResult<Option<FastVerdict>> {
        Ok(objects::fast_verdict(&read(self.rows, model, by_key, before)?, self.limits))
    }

    fn ask_lock(self, model: Permits, before: &[(String, String)]) -> PyResult<Option<FastVerdict>> {
        Ok(locks::fast_verdict(self.rows, &read(self.rows, &model, true, before)?, self.limits))
    }
}

fn read<'a, M: Readable + Clone + Send>(
    rows: &'a Timeline<'_>,
    model: &M,
    by_key: bool,
    before: &[(String, String)],
) -> PyResult<Vec<Object<'a, M>>> {
    rows.checked()?;
    Ok(objects::read_after(rows, model, by_key, before).map_err(|malformed| rows.refusal(malformed))?)
}

#[pyfunction]
#[pyo3(signature = (history, *, model, illegal, unknown, seconds, memory_bytes))]
fn check_custom<'py>(
    py: Python<'py>,
    history: &History,
    model: &Bound<'py, PyAny>,
    illegal: &Bound<'py, PyAny>,
    unknown: &Bound<'py, PyAny>,
    seconds: f64,
    memory_bytes: usize,
) -> PyResult<Vec<Bound<'py, PyDict>>> {
    let budget = Budget::new(seconds, memory_bytes);
    let limits = budget.limits();
    let rows = Timeline::new(&history.columns);
    let model = PythonModel::new(model, illegal, unknown)?;
    let answers = py.detach(|| -> PyResult<Vec<Answer>> {
        let objects = read(&rows, &model, true, &[])?;
        let findings = objects::check(&rows, &objects, limits);
        match objects.iter().find_map(|object| object.model.take_error()) {
            Some(error) => Err(error),
            None => Ok(objects.iter().zip(findings).map(Answer::of).collect()),
        }
    })?;
    answers.iter().map(|answer| answer.to_dict(py, &rows, &budget)).collect()
}

#[pyfunction]
#[pyo3(signature = (history, *, model, illegal, unknown, seconds, memory_bytes))]
fn decide_custom<'py>(
    py: Python<'py>,
    history: &History,
    model: &Bound<'py, PyAny>,
    illegal: &Bound<'py, PyAny>,
    unknown: &Bound<'py, PyAny>,
    seconds: f64,
    memory_bytes: usize,
) -> PyResult<Option<&'static str>> {
    let limits = Budget::new(seconds, memory_bytes).limits();
    let rows = Timeline::new(&history.columns);
    let model = PythonModel::new(model, illegal, unknown)?;
    let verdict = py.detach(|| -> PyResult<Option<FastVerdict>> {
        let objects = read(&rows, &model, true, &[])?;
        let verdict = objects::fast_verdict(&objects, limits);
        objects.iter().find_map(|object| object.model.take_error()).map_or(Ok(verdict), Err)
    })?;
    Ok(verdict.map(fast_verdict_text))
}

impl Answer {
    fn of<M: Readable>((object, (finding, method)): (&Object<'_, M>, (Finding, Method))) -> Self {
        Self {
            key: object.key.map(str::to_owned),
            ops: object.ops.iter().filter(|timed| timed.id != BEFORE).count(),
            method,
            finding,
        }
    }

    fn to_dict<'py>(&self, py: Python<'py>, rows: &Timeline<'_>, budget: &Budget) -> PyResult<Bound<'py, PyDict>> {
        let dict = PyDict::new(py);
        dict.set_item("key", &self.key)?;
        dict.set_item("ops", self.ops)?;
        dict.set_item("method", if self.method == Method::Monitor { "monitor" } else { "search" })?;
        let verdict = match &self.finding {
            Finding::Linearizable => "linearizable",
            Finding::Violation { rows: invocations, text, kind } => {
                dict.set_item("type", kind)?;
                dict.set_item("message", text)?;
                dict.set_item("events", rows.events_of(invocations.iter().copied()))?;
                "violation"
            }
            Finding::OutOfBudget(stopped) => {
                dict.set_item("message", stopped_text(rows, stopped, budget))?;
                "unknown"
            }
            Finding::Skipped => {
                dict.set_item("message", SKIPPED)?;
                "unknown"
            }
            Finding::Unconfirmed => "unconfirmed",
        };
        dict.set_item("verdict", verdict)?;
        Ok(dict)
    }
}
