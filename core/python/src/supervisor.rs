//! Bindings for the supervisor, which runs a simulation in the calling process.
use pyo3::exceptions::{PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use splitbrain_supervisor::Error;

pub fn register(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(supervise, module)?)?;
    module.add_function(wrap_pyfunction!(supervisor_support, module)?)?;
    module.add_function(wrap_pyfunction!(probe_supervisor, module)?)
}

#[pyfunction]
#[pyo3(signature = (configuration, /))]
fn supervise(py: Python<'_>, configuration: &str) -> PyResult<String> {
    let mut signal = None;
    // Python signal handlers run inside `check_signals`. An exception from one of them ends the simulation.
    let mut is_interrupted = || {
        signal = signal.take().or_else(|| Python::attach(|py| py.check_signals().err()));
        signal.is_some()
    };
    let report = py.detach(|| splitbrain_supervisor::supervise(configuration, &mut is_interrupted));
    match (signal, report) {
        (Some(error), _) => Err(error),
        (None, Ok(report)) => Ok(report),
        (None, Err(Error::Configuration(why))) => Err(PyValueError::new_err(why)),
        (None, Err(Error::Machine(why))) => Err(PyRuntimeError::new_err(why)),
    }
}

#[pyfunction]
fn probe_supervisor(py: Python<'_>) -> Option<String> {
    py.detach(splitbrain_supervisor::probe)
}

#[pyfunction]
fn supervisor_support(py: Python<'_>) -> PyResult<(bool, Vec<String>)> {
    let support = py.detach(splitbrain_supervisor::support).map_err(PyRuntimeError::new_err)?;
    Ok((support.is_isolated, support.leaks))
}
