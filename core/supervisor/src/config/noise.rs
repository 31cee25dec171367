//! The kinds of noise that a simulation has. See `engine::noise`.
use super::integer;
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Noise {
    /// The greatest number of stalls of threads, or `None` if the simulation has none.
    pub stalls: Option<u64>,
    /// The greatest number of times that TCP data is split or joined.
    pub splits: Option<u64>,
    /// Whether the segments that a fault has held back arrive at random times.
    pub staggers_held: bool,
}

impl Noise {
    pub(super) fn read(value: &Value) -> Result<Noise, String> {
        let limit = |field: &str| match &value[field] {
            Value::Null | Value::Bool(false) => Ok(None),
            Value::Bool(true) => Ok(Some(u64::MAX)),
            number => integer(number).map(Some).ok_or(format!("noise: {field} must be a boolean or a count")),
        };
        Ok(Noise { stalls: limit("stalls")?, splits: limit("splits")?, staggers_held: value["stagger_held"] == true })
    }
}
