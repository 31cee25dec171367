//! Monitor for stacks of distinct elements.
//!
//! An element is on the stack from some moment during its push to some moment during its pop. For any two elements,
//! these periods are disjoint or nested. An element's *span* is the time between its push and its pop, when it is
//! certainly present.
//!
//! The history can be split at any moment that lies outside all spans. The first part holds the elements that can have
//! left by that moment, and the second part holds the others. The stack is empty between the two parts. A pop that
//! found the stack empty is valid if such a moment occurs during the pop.
//!
//! A *stretch* is a maximal period covered by spans. The stack was never empty during a stretch, so one element was at
//! the bottom from start to end. An element qualifies as the bottom element if its push can be the first operation of
//! the stretch and its pop can be the last. Any such element is a valid choice: put its push before a linearization of
//! the other elements, and put its pop at the end.
//!
//! The check removes the bottom element, which may split the stretch, and then recurses. If no element qualifies, the
//! history is not linearizable (compare Lee and Mathur, "Efficient decrease-and-conquer linearizability monitoring",
//! 2024).
//!
//! An indeterminate pop may have removed an element X that was never seen again. If Y was certainly on the stack when X
//! was pushed, X must have left before Y was popped.
use super::lifetimes::{self, Lifetimes, Move, Spans, shortest_cover};
use super::segment_trees::{Cover, Largest};
use super::unknown_takes::{self, Collection, Demands};
use super::{Judgement, Pattern};
use crate::model::NEVER;
use crate::model::Timed;
use crate::models::StackOp;
use crate::sorting::{sort_by_integer, sort_by_pair};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

type Ops<'a> = &'a [Timed<StackOp>];
type Lifetime = lifetimes::Lifetime<u32>;

/// Checks whether a stack is linearizable. Takes O(n log n) unless there are several ways to match indeterminate pops
/// to elements.
pub fn judge(ops: Ops<'_>) -> Judgement<StackOp> {
    unknown_takes::judge(&Newest, ops)
}

struct Newest;

/// The placeholder for elements that were never seen again. Real elements are numbered from 0.
const UNSEEN: u32 = u32::MAX;

impl Collection for Newest {
    type Op = StackOp;
    type Value = u32;

    fn lifetimes(&self, ops: Ops<'_>) -> Result<Lifetimes<u32>, Judgement<StackOp>> {
        Lifetimes::of(ops, |op| match *op {
            StackOp::Push(value) => Move::Put(value),
            StackOp::Pop(value) => Move::Take(value),
            StackOp::Empty => Move::Empty,
            StackOp::PopUnknown => Move::TakeUnknown,
        })
    }

    fn unseen(&self, _value: u32) -> StackOp {
        StackOp::Push(UNSEEN)
    }

    fn violation(&self, ops: Ops<'_>, elements: &[Lifetime]) -> Option<Judgement<StackOp>> {
        lifetimes::false_empty(ops, elements, is_empty, &Spans::of(elements), "stack")
            .or_else(|| Peeling::of(ops, elements).find_crossing())
    }

    fn deadlines(&self, ops: Ops<'_>, lifetimes: &Lifetimes<u32>) -> Vec<i64> {
        let spans = Spans::of(&lifetimes.taken);
        let mut demands = Demands::default();
        let empties = ops.iter().filter(|timed| is_empty(&timed.op));
        empties.filter_map(|timed| spans.free(timed.call, timed.ret)).for_each(|free| demands.add(free));
        let below = Below::of(ops, &lifetimes.taken);
        let deadline = |element: &Lifetime| {
            demands.deadline(element.from).min(below.first_pop(ops[element.put as usize].call, element.from))
        };
        lifetimes.left.iter().map(deadline).collect()
    }
}

fn is_empty(op: &StackOp) -> bool {
    *op == StackOp::Empty
}

/// A table that maps an element's push time to the deadline for its pop. An element must be popped before the elements
/// that are certainly below it.
struct Below {
    moments: Vec<i64>,
    /// The pop deadline for each push time, indexed by position (see `Peeling::moments`).
    pops: Largest,
}

impl Below {
    fn of(ops: Ops<'_>, elements: &[Lifetime]) -> Self {
        let mut spans: Vec<&Lifetime> = elements.iter().filter(|element| element.is_span()).collect();
        sort_by_integer(&mut spans, |span| span.from);
        let moments = moments(&spans);
        let mut started = spans.into_iter().peekable();
        let mut there: BinaryHeap<Reverse<(i64, usize)>> = BinaryHeap::new();
        let first_pop = |place: usize| {
            while let Some(span) = started.next_if(|span| places(&moments, span).start <= place) {
                let pop = span.take.map_or(NEVER, |pop| ops[pop as usize].ret);
                there.push(Reverse((pop, places(&moments, span).end)));
            }
            while there.peek().is_some_and(|&Reverse((_, end))| end <= place) {
                there.pop();
            }
            Some(there.peek().map_or(NEVER, |&Reverse((pop, _))| pop))
        };
        let pops: Vec<Option<i64>> = (0..2 * moments.len()).map(first_pop).collect();
        Self { pops: Largest::new(pops.into_iter()), moments }
    }

    /// Returns the pop deadline of an element that was pushed at some time between `first` and `last`.
    fn first_pop(&self, first: i64, last: i64) -> i64 {
        let place = |moment: i64| match self.moments.binary_search(&moment) {
            Ok(at) => Some(2 * at),
            Err(at) => at.checked_sub(1).map(|before| 2 * before + 1),
        };
        let (Some(first), Some(last)) = (place(first), place(last)) else { return NEVER };
        self.pops.largest(&(first..last + 1)).unwrap_or(NEVER)
    }
}

/// Returns the start and end times of `spans`, sorted and deduplicated.
fn moments(spans: &[&Lifetime]) -> Vec<i64> {
    let mut moments: Vec<i64> = spans.iter().flat_map(|span| [span.from, span.to]).collect();
    moments.sort_unstable();
    moments.dedup();
    moments
}

/// The state of the stack check.
///
/// The check repeatedly selects a period in which the stack was never empty. It removes every element that may have
/// been at the bottom for that whole period.
struct Peeling<'a> {
    ops: Ops<'a>,
    /// The elements that have a span, sorted by the return time of the push. An element has a span if its push returned
    /// before its pop was called.
    ///
    /// Other elements fit anywhere in a linearization, because their push and pop can be adjacent.
    spans: Vec<&'a Lifetime>,
    /// The sorted start and end times of `spans`. They define *positions*: `moments[i]` has position `2 * i`, and the
    /// gap after it has position `2 * i + 1`.
    moments: Vec<i64>,
    covered: Cover,
    /// The call time of each element's push, bitwise inverted so that the earliest call is the maximum.
    ///
    /// When the check finds that an element was pushed early enough to be at the bottom, it moves the element to
    /// `late`.
    early: Largest,
    /// The return time of each element's pop. An element has an entry only if it was pushed early enough to be at the
    /// bottom.
    late: Largest,
}

impl<'a> Peeling<'a> {
    fn of(ops: Ops<'a>, elements: &'a [Lifetime]) -> Self {
        let mut spans: Vec<&Lifetime> = elements.iter().filter(|element| element.is_span()).collect();
        sort_by_pair(&mut spans, |span| (span.from, span.put.into()));
        let moments = moments(&spans);
        let mut counts = vec![0; 2 * moments.len()];
        for span in &spans {
            let places = places(&moments, span);
            counts[places.start] += 1;
            counts[places.end] -= 1;
        }
        for place in 1..counts.len() {
            counts[place] += counts[place - 1];
        }
        let early = Largest::new(spans.iter().map(|span| Some(!ops[span.put as usize].call)));
        let late = Largest::new(spans.iter().map(|_| None));
        Self { ops, spans, covered: Cover::new(&counts), moments, early, late }
    }

    fn find_crossing(&mut self) -> Option<Judgement<StackOp>> {
        let mut stretches = Vec::new();
        self.split(0..(2 * self.moments.len()).saturating_sub(1), &mut stretches);
        while let Some(places) = stretches.pop() {
            let (start, end) = (self.moments[places.start / 2], self.moments[places.end / 2]);
            let place = |moment| self.spans.partition_point(|span| span.from < moment);
            let members = place(start)..place(end);
            if !self.peel(&members, start, end) {
                return Some(self.crossing(members, start, end));
            }
            self.split(places, &mut stretches);
        }
        None
    }

    /// Removes every element that may have been at the bottom of the stack for the whole period from `start` to `end`.
    /// Returns whether any element was removed.
    fn peel(&mut self, members: &Range<usize>, start: i64, end: i64) -> bool {
        while let Some(span) = self.early.find(members, !start) {
            self.early.set(span, None);
            let pop = self.spans[span].take.map_or(NEVER, |pop| self.ops[pop as usize].ret);
            self.late.set(span, Some(pop));
        }
        let mut is_peeled = false;
        while let Some(span) = self.late.find(members, end) {
            self.late.set(span, None);
            self.covered.uncover(&places(&self.moments, self.spans[span]));
            is_peeled = true;
        }
        is_peeled
    }

    /// Splits the period `places` at every moment when the stack may be empty. Appends the parts to `stretches`.
    fn split(&mut self, places: Range<usize>, stretches: &mut Vec<Range<usize>>) {
        let inside = places.start + 1..places.end;
        let uncovered = self.covered.uncovered(&inside);
        let mut start = places.start;
        for end in uncovered.into_iter().chain([places.end]) {
            if end > start + 1 {
                stretches.push(start..end);
            }
            start = end;
        }
    }

    fn crossing(&self, members: Range<usize>, start: i64, end: i64) -> Judgement<StackOp> {
        let is_left = |&span: &usize| self.early.get(span).is_some() || self.late.get(span).is_some();
        let left = members.filter(is_left).map(|span| self.spans[span]);
        let cover = shortest_cover(left, start, end);
        let members: Vec<u32> = cover.iter().flat_map(|life| life.ops()).collect();
        let text = "The stack was never empty from the return of {0} until all of these elements were popped, so one of them must have been at the bottom throughout. But each was pushed too late or popped too early.";
        Pattern::of("out-of-order", self.ops, &members, text)
    }
}

/// Returns the positions (see `Peeling::moments`) strictly between the start and the end of `span`.
fn places(moments: &[i64], span: &Lifetime) -> Range<usize> {
    let place = |moment| 2 * moments.partition_point(|&other| other < moment);
    place(span.from) + 1..place(span.to)
}
