//! Interning and parsing of the values that models read.
use std::collections::HashMap;

use crate::json;

/// A table that numbers strings in order of first appearance.
#[derive(Clone, Debug, Default)]
pub struct ValueNumbers {
    numbers: HashMap<Box<str>, u32>,
}

impl ValueNumbers {
    pub fn number(&mut self, text: &str) -> u32 {
        if let Some(&number) = self.numbers.get(text) {
            return number;
        }
        let number = self.numbers.len() as u32;
        self.numbers.insert(text.into(), number);
        number
    }
}

pub fn integer(text: &str) -> Result<i128, String> {
    json::integer(text).ok_or_else(|| format!("expected an integer, not {text}"))
}

/// Parses an integer that is small enough to be summed without overflow.
pub fn summand(text: &str) -> Result<i128, String> {
    json::summand(text).ok_or_else(|| format!("expected an integer of at most 28 digits, not {text}"))
}
