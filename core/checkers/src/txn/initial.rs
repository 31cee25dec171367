//! Support for initial values other than null.
//!
//! The rest of the analysis assumes that an unwritten key holds null or an empty list, so the initial values are
//! removed from a history's reads first.
use super::parser::Tokens;
use crate::events::{Events, Kind, Malformed};
use crate::initial::Initial;
use crate::intern::FastMap;

/// A placeholder value that no transaction writes.
///
/// If a register starts at 5 but a read returns null, the read is changed to this placeholder. Otherwise the read would
/// look like a read of the initial value.
const NOTHING: &str = "\"(null)\"";

/// Removes a key's initial value from the result of a read. For a list, strips the initial elements from the front.
/// Returns `None` if the read saw exactly the initial value.
fn without<'v>(initial: &str, value: &'v str, is_list: bool) -> Option<&'v str> {
    if initial == value && value != "null" {
        return None;
    }
    if !is_list {
        return Some(if value == "null" && initial != "null" { NOTHING } else { value });
    }
    // The remainder starts at the next element and includes the closing bracket.
    let rest = || value.strip_prefix(initial.strip_suffix(']')?)?.strip_prefix(',');
    Some(rest().unwrap_or(value))
}

/// A view of a history in which reads are rewritten as if every key had started as null or as an empty list.
pub struct Emptied<'a, E> {
    events: &'a E,
    values: FastMap<usize, String>,
}

impl<'a, E: Events> Emptied<'a, E> {
    /// Wraps a history. Fails if a transaction writes a register's initial value, because a read of that value would be
    /// ambiguous.
    pub fn new(events: &'a E, initial: &Initial<'_>, are_lists: bool) -> Result<Self, Malformed> {
        let mut values = FastMap::default();
        let rows = if *initial == Initial::of("null") { 0 } else { events.len() };
        for row in (0..rows).filter(|&row| events.process(row) >= 0) {
            let Some(text) = events.value(row) else { continue };
            let (mut changed, mut copied) = (String::new(), 0);
            for token in Tokens::new(text).map_while(|token| token) {
                let first = initial.of_key(token.key);
                if token.f != "r" {
                    if first == token.value && token.f == "w" && first != "null" {
                        let message = format!(
                            "{} is written to key {}, but is also that key's initial value",
                            token.value, token.key
                        );
                        return Err(Malformed::at(row, message));
                    }
                    continue;
                }
                let rest = without(first, token.value, are_lists);
                if events.kind(row) != Kind::Ok || rest == Some(token.value) {
                    continue;
                }
                let start = token.value.as_ptr() as usize - text.as_ptr() as usize;
                changed.push_str(&text[copied..start]);
                match rest {
                    None => changed.push_str("null"),
                    Some(NOTHING) => changed.push_str(NOTHING),
                    Some(rest) => changed.extend(["[", rest]),
                }
                copied = start + token.value.len();
            }
            if copied > 0 {
                changed.push_str(&text[copied..]);
                values.insert(row, changed);
            }
        }
        Ok(Self { events, values })
    }
}

impl<E: Events> Events for Emptied<'_, E> {
    fn len(&self) -> usize {
        self.events.len()
    }

    fn time(&self, row: usize) -> i64 {
        self.events.time(row)
    }

    fn is_timed(&self) -> bool {
        self.events.is_timed()
    }

    fn has_order(&self) -> bool {
        self.events.has_order()
    }

    fn index(&self, row: usize) -> usize {
        self.events.index(row)
    }

    fn process(&self, row: usize) -> i64 {
        self.events.process(row)
    }

    fn kind(&self, row: usize) -> Kind {
        self.events.kind(row)
    }

    fn f(&self, row: usize) -> &str {
        self.events.f(row)
    }

    fn key(&self, row: usize) -> Option<&str> {
        self.events.key(row)
    }

    fn value(&self, row: usize) -> Option<&str> {
        self.values.get(&row).map(String::as_str).or_else(|| self.events.value(row))
    }

    fn error(&self, row: usize) -> Option<&str> {
        self.events.error(row)
    }

    fn partner(&self, row: usize) -> Option<usize> {
        self.events.partner(row)
    }
}

#[cfg(test)]
mod tests {
    use super::without;

    #[test]
    fn what_a_key_held_at_first_is_taken_out_of_reads() {
        assert_eq!(without("0", "0", false), None);
        assert_eq!(without("0", "10", false), Some("10"));
        assert_eq!(without("null", "null", false), Some("null"));
        assert_eq!(without("0", "null", false), Some("\"(null)\""));
        assert_eq!(without("[1,2]", "[1,2]", true), None);
        assert_eq!(without("[1,2]", "[1,2,3]", true), Some("3]"));
        assert_eq!(without("[1,2]", "[1,25]", true), Some("[1,25]"));
    }
}
