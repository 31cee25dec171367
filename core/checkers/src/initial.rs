//! The initial values of objects, parsed from an option.
use crate::intern::FastMap;
use crate::json;

/// Either one initial value for all keys, or a map from keys to values. A key that the map omits holds null.
///
/// A JSON object is always read as a map from keys to values, so it cannot be the initial value of all keys. The names
/// in a JSON object are always strings, so the name `"7"` also matches the numeric key `7`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Initial<'a> {
    others: &'a str,
    by_key: FastMap<&'a str, &'a str>,
}

impl<'a> Initial<'a> {
    /// Parses canonical JSON text.
    pub fn of(text: &'a str) -> Self {
        match json::members(text) {
            Some(members) => Self { others: "null", by_key: members.into_iter().collect() },
            None => Self { others: text, by_key: FastMap::default() },
        }
    }

    /// Returns the initial value of `key`. The key is given as JSON text.
    pub fn of_key(&self, key: &str) -> &'a str {
        let bare = key.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(key);
        self.by_key.get(bare).copied().unwrap_or(self.others)
    }

    /// Returns the initial value of keys that are not listed.
    pub fn others(&self) -> &'a str {
        self.others
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_for_all_or_one_for_each() {
        let all = Initial::of("[0,1]");
        assert_eq!((all.of_key("7"), all.others()), ("[0,1]", "[0,1]"));
        let some = Initial::of("{\"x\":0,\"7\":{\"a\":1}}");
        assert_eq!(
            ["\"x\"", "7", "\"7\"", "\"y\""].map(|key| some.of_key(key)),
            ["0", "{\"a\":1}", "{\"a\":1}", "null"]
        );
        assert_eq!(some.others(), "null");
    }
}
