//! Support for consistency checks against models written in Python.
//!
//! States and operations are numbered as they are encountered, and the result of each transition is cached. The number
//! of Python calls therefore depends on the number of distinct transitions, not on the number of search steps.
use std::sync::Mutex;

use pyo3::prelude::*;
use pyo3::types::{PyDict, PyModule, PyTuple};
use splitbrain_checkers::intern::{FastMap, map_bytes};
use splitbrain_checkers::models::{Call, Model, Readable, Unreadable};
use splitbrain_checkers::monitors::Monitored;

/// A Python model with `initial`, `reads` and `step(state, f, argument, result)`. Each clone has its own cache.
pub struct PythonModel {
    model: Py<PyAny>,
    illegal: Py<PyAny>,
    unknown: Py<PyAny>,
    reads: Vec<String>,
    ops: Vec<Text>,
    numbers: FastMap<Text, u32>,
    memory: Mutex<Memory>,
}

/// The memory overhead of each state, in bytes. The figure covers the Python integer that identifies the state, a list
/// entry and a dictionary entry. The figure also includes a margin for resizing. While a container grows, it briefly
/// holds both its old table and its new table.
const STATE_BYTES: usize = 150;

/// An operation as text: its function, its argument, and its result if known.
type Text = (String, String, Option<String>);

#[derive(Default)]
struct Memory {
    states: Vec<Py<PyAny>>,
    numbers: Option<Py<PyDict>>,
    ops: FastMap<u32, Py<PyTuple>>,
    transitions: FastMap<(u32, u32), Option<u32>>,
    state_bytes: usize,
    error: Option<PyErr>,
}

impl PythonModel {
    pub fn new(model: &Bound<'_, PyAny>, illegal: &Bound<'_, PyAny>, unknown: &Bound<'_, PyAny>) -> PyResult<Self> {
        let reads = model.getattr("reads")?.try_iter()?.map(|f| f?.extract()).collect::<PyResult<Vec<String>>>()?;
        Ok(Self {
            model: model.clone().unbind(),
            illegal: illegal.clone().unbind(),
            unknown: unknown.clone().unbind(),
            reads,
            ops: Vec::new(),
            numbers: FastMap::default(),
            memory: Mutex::new(Memory::default()),
        })
    }

    /// Returns the exception that the model raised, if any. An exception invalidates the result of the search.
    pub fn take_error(&self) -> Option<PyErr> {
        self.memory().error.take()
    }

    // Only one thread uses a clone at a time, so this lock never blocks and cannot deadlock with the GIL.
    fn memory(&self) -> std::sync::MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Calls into Python. After an exception, every further step is rejected so that the search ends quickly.
    fn ask(&self, act: impl FnOnce(Python<'_>, &mut Memory) -> PyResult<Option<u32>>) -> Option<u32> {
        let memory = &mut *self.memory();
        if memory.error.is_some() {
            return None;
        }
        Python::attach(|py| match act(py, memory) {
            Ok(answer) => answer,
            Err(error) => {
                memory.error = Some(error);
                None
            }
        })
    }

    fn call(&self, py: Python<'_>, op: u32) -> PyResult<Py<PyTuple>> {
        let (f, argument, result) = &self.ops[op as usize];
        let parse = PyModule::import(py, "json")?.getattr("loads")?;
        let result = match result {
            Some(text) => parse.call1((text,))?,
            None => self.unknown.bind(py).clone(),
        };
        Ok(PyTuple::new(py, [f.into_pyobject(py)?.into_any(), parse.call1((argument,))?, result])?.unbind())
    }
}

fn number(py: Python<'_>, memory: &mut Memory, state: &Bound<'_, PyAny>) -> PyResult<u32> {
    let numbers = memory.numbers.get_or_insert_with(|| PyDict::new(py).unbind()).bind(py);
    if let Some(known) = numbers.get_item(state)? {
        return known.extract();
    }
    let next = memory.states.len() as u32;
    numbers.set_item(state, next)?;
    memory.state_bytes += STATE_BYTES + py.import("sys")?.call_method1("getsizeof", (state,))?.extract::<usize>()?;
    memory.states.push(state.clone().unbind());
    Ok(next)
}

impl Clone for PythonModel {
    fn clone(&self) -> Self {
        Python::attach(|py| Self {
            model: self.model.clone_ref(py),
            illegal: self.illegal.clone_ref(py),
            unknown: self.unknown.clone_ref(py),
            reads: self.reads.clone(),
            ops: self.ops.clone(),
            numbers: self.numbers.clone(),
            memory: Mutex::new(Memory::default()),
        })
    }
}

impl Model for PythonModel {
    type State = u32;
    type Op = u32;

    fn initial(&self) -> u32 {
        let first = |py: Python<'_>, memory: &mut Memory| {
            let state = self.model.bind(py).getattr("initial")?;
            number(py, memory, &state).map(Some)
        };
        self.ask(first).unwrap_or_default()
    }

    fn step(&self, state: &u32, op: &u32) -> Option<u32> {
        if let Some(&known) = self.memory().transitions.get(&(*state, *op)) {
            return known;
        }
        self.ask(|py, memory| {
            if !memory.ops.contains_key(op) {
                memory.ops.insert(*op, self.call(py, *op)?);
            }
            let (f, argument, result) = memory.ops[op].bind(py).extract::<(Py<PyAny>, Py<PyAny>, Py<PyAny>)>()?;
            let current = memory.states[*state as usize].clone_ref(py);
            let next = self.model.bind(py).call_method1("step", (current, f, argument, result))?;
            let answer = if next.is(&self.illegal) { None } else { Some(number(py, memory, &next)?) };
            memory.transitions.insert((*state, *op), answer);
            Ok(answer)
        })
    }

    /// Returns the size of the cached states and transitions. Objects that a state refers to are not counted.
    fn own_bytes(&self) -> usize {
        let memory = self.memory();
        memory.state_bytes + map_bytes(&memory.transitions)
    }

    fn is_read_only(&self, op: &u32) -> bool {
        self.reads.contains(&self.ops[*op as usize].0)
    }
}

impl Monitored for PythonModel {}

impl Readable for PythonModel {
    fn read(&mut self, call: Call<'_>) -> Result<Option<u32>, Unreadable> {
        if call.is_pending() && self.reads.iter().any(|f| f == call.f) {
            return Ok(None);
        }
        let result = (!call.is_pending()).then(|| call.answer().to_owned());
        let text: Text = (call.f.to_owned(), call.asked().to_owned(), result);
        let next = self.ops.len() as u32;
        let number = *self.numbers.entry(text.clone()).or_insert(next);
        if number == next {
            self.ops.push(text);
        }
        Ok(Some(number))
    }
}
