//! Deep copies of plain JSON values, for the messages of simulated nodes.
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDict, PyFloat, PyInt, PyList, PyString};

/// The maximum nesting depth that is copied. A deeper value may be cyclic, so the caller must handle that value.
const DEPTH_MAX: usize = 100;

pub fn register(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(plain_copy, module)?)
}

#[pyfunction]
#[pyo3(signature = (body, /))]
fn plain_copy<'py>(body: &Bound<'py, PyAny>) -> Option<Bound<'py, PyAny>> {
    copy(body, DEPTH_MAX)
}

fn is_scalar(value: &Bound<'_, PyAny>) -> bool {
    value.is_exact_instance_of::<PyInt>()
        || value.is_exact_instance_of::<PyString>()
        || value.is_exact_instance_of::<PyBool>()
        || value.is_exact_instance_of::<PyFloat>()
        || value.is_none()
}

/// Returns a deep copy of a list or dict, or `None` if the value is nested too deeply or is not plain JSON.
fn copy<'py>(value: &Bound<'py, PyAny>, depth_left: usize) -> Option<Bound<'py, PyAny>> {
    let depth_left = depth_left.checked_sub(1)?;
    if let Ok(list) = value.cast_exact::<PyList>() {
        let copied = list.get_slice(0, list.len());
        for (place, item) in list.iter().enumerate().filter(|(_, item)| !is_scalar(item)) {
            copied.set_item(place, copy(&item, depth_left)?).ok()?;
        }
        return Some(copied.into_any());
    }
    let dict = value.cast_exact::<PyDict>().ok()?;
    let copied = dict.copy().ok()?;
    for (key, member) in dict.iter() {
        key.cast_exact::<PyString>().ok()?;
        if !is_scalar(&member) {
            copied.set_item(key, copy(&member, depth_left)?).ok()?;
        }
    }
    Some(copied.into_any())
}
