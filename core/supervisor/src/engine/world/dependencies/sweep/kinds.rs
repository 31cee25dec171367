//! The kinds of request that a run has seen. A kind is a caller's role, a callee's role and a name.
//!
//! Values that are words, such as the names of users, would make the kinds grow without end. The names on a dependency
//! therefore form a tree of words with a limited number of branches. A name that finds no room ends with `…`.
use super::{Behaviour, words};
use crate::engine::collections::VecMap;
use crate::engine::world::dependencies::exchanges::rounded;
use serde_json::{Value, json};

/// The number of different words that may follow the same words. Twice as many may begin a name.
const BRANCHES_MAX: usize = 32;
/// The number of kinds above which the trees stop growing.
const KINDS_MAX: usize = 2000;
/// A kind is rare if fewer than one in this many requests belong to it.
const RARITY: u64 = 100;
/// A small system has few rare kinds by that measure. A kind is outnumbered if another is this many times as frequent.
const OUTNUMBERING: u64 = 10;

/// The roles of a caller and of a callee.
pub type Roles = (String, String);

pub struct Kind {
    pub roles: Roles,
    pub name: String,
    pub seen: u64,
    pub is_answered: bool,
    pub changes_data: bool,
    /// The behaviours that an order could apply to this kind, each with the number of times that it was chosen.
    pub tries: VecMap<Behaviour, u64>,
}

#[derive(Default)]
struct Tree {
    /// For each beginning of a name, the number of different words that follow it.
    branches: VecMap<String, usize>,
    kinds: VecMap<String, usize>,
}

#[derive(Default)]
pub struct Kinds {
    pub all: Vec<Kind>,
    trees: VecMap<Roles, Tree>,
    requests: u64,
    most_seen: u64,
}

fn joined(beginning: &str, word: &str) -> String {
    format!("{beginning} {word}").trim_start().into()
}

impl Tree {
    fn is_full(&self, beginning: &str) -> bool {
        let limit = if beginning.is_empty() { 2 * BRANCHES_MAX } else { BRANCHES_MAX };
        self.branches.get(beginning).is_some_and(|count| *count >= limit)
    }

    /// Adds as many of `words` as there is room for, and returns the resulting name.
    fn add(&mut self, words: &[String], may_grow: bool) -> String {
        let mut name = String::new();
        for word in words {
            let longer = joined(&name, word);
            if !self.branches.contains_key(&longer) {
                if !may_grow || self.is_full(&name) {
                    return joined(&name, "…");
                }
                *self.branches.entry(name).or_default() += 1;
                self.branches.insert(longer.clone(), 0);
            }
            name = longer;
        }
        name
    }

    /// Returns whether one of the words of `name` is one of so many alternatives that it is probably a value.
    fn has_value(&self, name: &str) -> bool {
        self.is_full("") || name.match_indices(' ').any(|(end, _)| self.is_full(&name[..end]))
    }
}

impl Kinds {
    /// Counts a request, and returns the index of its kind. Without words, a request is named by its size.
    pub fn count(&mut self, roles: Roles, words: &[String], size: usize) -> usize {
        let tree = self.trees.entry(roles.clone()).or_default();
        let name = match words {
            [] => format!("about {} bytes", rounded(size as u64, 3)),
            _ => tree.add(words, self.all.len() < KINDS_MAX),
        };
        let index = *tree.kinds.entry(name.clone()).or_insert(self.all.len());
        if index == self.all.len() {
            let changes_data = words::changes_data(&name);
            self.all.push(Kind { roles, name, seen: 0, is_answered: false, changes_data, tries: VecMap::new() });
        }
        self.all[index].seen += 1;
        self.requests += 1;
        self.most_seen = self.most_seen.max(self.all[index].seen);
        index
    }

    pub fn is_rare(&self, kind: usize) -> bool {
        self.all[kind].seen * RARITY < self.requests
    }

    /// Returns whether a kind is one for a sweep of rare requests.
    pub fn is_rare_or_outnumbered(&self, kind: &Kind) -> bool {
        kind.seen * RARITY < self.requests || kind.seen * OUTNUMBERING <= self.most_seen
    }

    /// Returns whether a kind probably owes its name to a random word, and will not recur.
    pub fn is_accident(&self, kind: &Kind) -> bool {
        kind.seen == 1 && self.trees[&kind.roles].has_value(&kind.name)
    }

    /// Returns the field `request_kinds` of the report.
    pub fn report(&self) -> Value {
        let describe = |kind: &Kind| {
            let possible = kind.tries.keys().filter(|behaviour| kind.is_answered || !behaviour.needs_reply());
            json!({
                "caller": kind.roles.0,
                "callee": kind.roles.1,
                "request": kind.name,
                "seen": kind.seen,
                "is_rare": self.is_rare_or_outnumbered(kind),
                "changes_data": kind.changes_data,
                "behaviours": possible.map(|behaviour| behaviour.name()).collect::<Vec<_>>(),
            })
        };
        self.all.iter().filter(|kind| !kind.tries.is_empty() && !self.is_accident(kind)).map(describe).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_are_words_share_one_kind() {
        let mut kinds = Kinds::default();
        for user in 0..1000 {
            kinds.count(Roles::default(), &["GET".into(), format!("user{user}")], 20);
        }
        assert_eq!(kinds.all.len(), BRANCHES_MAX + 1);
        assert_eq!(kinds.all[BRANCHES_MAX].name, "GET …");
        let other = kinds.count(Roles::default(), &["SET".into(), "price".into()], 20);
        assert_eq!(kinds.all[other].name, "SET price");
        assert!(kinds.is_rare(other));
    }
}
