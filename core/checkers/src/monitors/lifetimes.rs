//! The lifetimes of a collection's elements, from insertion to removal.
use super::{Judgement, Pattern};
use crate::intern::FastMap;
use crate::model::NEVER;
use crate::model::Timed;
use crate::sorting::{sort_by_integer, sort_by_pair};
use std::hash::Hash;

/// The effect of an operation on a collection.
pub enum Move<V> {
    Put(V),
    Take(V),
    /// A removal that found the collection empty.
    Empty,
    /// An indeterminate removal, which took an unknown element or none.
    TakeUnknown,
}

/// The lifetime of one element of a collection, from insertion to removal. `put` and `take` are indices of operations.
#[derive(Clone, Copy, Debug)]
pub struct Lifetime<V> {
    pub value: V,
    pub put: u32,
    /// The removal, or `None` if no operation is known to have taken the element.
    pub take: Option<u32>,
    /// The return time of the element's insertion, or `NEVER` if the insertion is indeterminate. The element is
    /// certainly present from this time on.
    pub from: i64,
    /// The call time of the element's removal, or `NEVER` if no removal is known. The element is certainly present
    /// until this time.
    pub to: i64,
}

impl<V> Lifetime<V> {
    /// Returns whether the element was certainly present at some moment.
    pub fn is_span(&self) -> bool {
        self.from < self.to
    }

    pub fn ops(&self) -> impl Iterator<Item = u32> + use<V> {
        [Some(self.put), self.take].into_iter().flatten()
    }
}

/// The lifetimes of all elements of a collection in which each element is inserted once.
pub struct Lifetimes<V> {
    /// The elements that were removed by a known operation.
    pub taken: Vec<Lifetime<V>>,
    /// The elements that were certainly inserted but never seen again, sorted by the return times of their insertions.
    ///
    /// An element is omitted if its insertion is uncertain. This is safe because a linearization stays valid without
    /// the insertion and the removal of that element.
    pub left: Vec<Lifetime<V>>,
    /// The indices of the indeterminate removals, sorted by call time.
    ///
    /// Each of these removals may have taken an element of `left` at any time after the removal was called. It cannot
    /// have taken an element that another removal returned.
    pub takers: Vec<u32>,
}

impl<V: Copy + Eq + Hash> Lifetimes<V> {
    /// Pairs each insertion with the removal of the same element. Fails with `Judgement::Undecided` if an element was
    /// inserted twice. Fails with a violation if an element was removed twice, removed before its insertion, or never
    /// inserted.
    pub fn of<O: Clone>(ops: &[Timed<O>], movement: impl Fn(&O) -> Move<V>) -> Result<Self, Judgement<O>> {
        let mut lifetimes: Vec<Lifetime<V>> = Vec::new();
        let mut places: FastMap<V, usize> = FastMap::default();
        let mut takers: Vec<u32> = Vec::new();
        for (index, timed) in (0u32..).zip(ops) {
            match movement(&timed.op) {
                Move::Put(value) => {
                    if places.insert(value, lifetimes.len()).is_some() {
                        return Err(Judgement::Undecided);
                    }
                    lifetimes.push(Lifetime { value, put: index, take: None, from: timed.ret, to: NEVER });
                }
                Move::TakeUnknown => takers.push(index),
                Move::Take(_) | Move::Empty => {}
            }
        }
        for (index, timed) in (0u32..).zip(ops) {
            let Move::Take(value) = movement(&timed.op) else { continue };
            let Some(life) = places.get(&value).map(|&place| &mut lifetimes[place]) else {
                return Err(Pattern::of("thin-air-read", ops, &[index], "{0}, but that element was never inserted."));
            };
            if let Some(first) = life.take.replace(index) {
                let text = "{1} and {2} took the same element, which was inserted only once, by {0}.";
                return Err(Pattern::of("duplicate-dequeue", ops, &[life.put, first, index], text));
            }
            life.to = timed.call;
            if timed.ret < ops[life.put as usize].call {
                let text = "{1} returned before {0} was even invoked.";
                return Err(Pattern::of("non-linearizable", ops, &[life.put, index], text));
            }
        }
        let (taken, mut left): (Vec<_>, Vec<_>) = lifetimes.into_iter().partition(|life| life.take.is_some());
        left.retain(|life| life.from < NEVER);
        sort_by_integer(&mut left, |life| life.from);
        sort_by_integer(&mut takers, |&taker| ops[taker as usize].call);
        Ok(Self { taken, left, takers })
    }
}

impl<V: Copy> Lifetime<V> {
    pub fn taken_by<O>(self, taker: u32, ops: &[Timed<O>]) -> Self {
        Self { take: Some(taker), to: ops[taker as usize].call, ..self }
    }
}

/// The periods during which a collection was certainly not empty, as a union of open intervals.
#[derive(Default)]
pub struct Spans(std::collections::BTreeMap<i64, i64>);

impl Spans {
    pub fn of<'a, V: 'a>(lifetimes: impl IntoIterator<Item = &'a Lifetime<V>>) -> Self {
        let mut spans = Self::default();
        lifetimes.into_iter().for_each(|life| spans.add(life));
        spans
    }

    pub fn add<V>(&mut self, life: &Lifetime<V>) {
        if !life.is_span() {
            return;
        }
        let (mut from, mut to) = (life.from, life.to);
        while let Some((&start, &end)) = self.0.range(..to).next_back().filter(|&(_, &end)| end > from) {
            self.0.remove(&start);
            (from, to) = (from.min(start), to.max(end));
        }
        self.0.insert(from, to);
    }

    /// Returns the earliest and the latest moment in `first..=last` at which the collection may have been empty.
    /// Returns `None` if there is no such moment.
    pub fn free(&self, first: i64, last: i64) -> Option<(i64, i64)> {
        let around = |moment: i64| self.0.range(..moment).next_back().filter(|&(_, &end)| moment < end);
        let earliest = around(first).map_or(first, |(_, &end)| end);
        (earliest <= last).then(|| (earliest, around(last).map_or(last, |(&start, _)| start)))
    }

    /// Returns whether the collection was certainly non-empty at every moment from `first` to `last`.
    pub fn cover(&self, first: i64, last: i64) -> bool {
        self.0.range(..first).next_back().is_some_and(|(_, &end)| last < end)
    }
}

/// Returns a smallest set of elements that proves that the collection was never empty between `start` and `end`. The
/// caller must ensure that `lifetimes` contains such a set.
pub fn shortest_cover<'a, V>(
    lifetimes: impl IntoIterator<Item = &'a Lifetime<V>>,
    start: i64,
    end: i64,
) -> Vec<&'a Lifetime<V>> {
    let mut spans: Vec<&Lifetime<V>> = lifetimes.into_iter().filter(|life| life.is_span()).collect();
    sort_by_pair(&mut spans, |life| (life.from, life.put.into()));
    let mut cover: Vec<&Lifetime<V>> = Vec::new();
    let (mut reached, mut at) = (start.saturating_add(1), 0);
    // Greedily take the span that reaches farthest among those that begin in time, or the earliest that reaches the
    // end.
    while reached < end {
        let mut best: Option<&Lifetime<V>> = None;
        while let Some(span) = spans.get(at).copied().filter(|span| span.from < reached) {
            best = best.filter(|best| best.to >= span.to.min(end)).or(Some(span));
            at += 1;
        }
        let Some(best) = best.filter(|best| best.to > reached || best.to >= end) else { break };
        reached = best.to;
        cover.push(best);
    }
    cover
}

/// Finds an operation that wrongly reported an empty collection. Some element was certainly present at every moment of
/// that operation.
pub fn false_empty<O: Clone, V>(
    ops: &[Timed<O>],
    lifetimes: &[Lifetime<V>],
    is_empty: impl Fn(&O) -> bool,
    spans: &Spans,
    collection: &str,
) -> Option<Judgement<O>> {
    let is_false = |timed: &Timed<O>| is_empty(&timed.op) && spans.cover(timed.call, timed.ret);
    let (index, timed) = (0u32..).zip(ops).find(|(_, timed)| is_false(timed))?;
    let cover = shortest_cover(lifetimes, timed.call - 1, timed.ret + 1);
    let members: Vec<u32> = std::iter::once(index).chain(cover.iter().flat_map(|life| life.ops())).collect();
    let text =
        format!("{{0}} found the {collection} empty, but the {collection} held an element throughout that operation.");
    Some(Pattern::of("non-linearizable", ops, &members, &text))
}
