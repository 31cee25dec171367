//! Parallel map functions, designed so that rayon's scheduler is compiled only once.
//!
//! Rayon's iterators are compiled again for every closure, and most callers here are generic over a data type as well.
//! Compiling those copies would take a large part of the build time. Sharing one copy costs one dynamic call and one
//! uncontended lock per item, so each item should be a whole key or a chunk of a history.
use std::sync::{Mutex, PoisonError};

use rayon::prelude::*;

/// Applies `f` to the items in parallel, and returns the results in order.
pub fn map<'a, T: Sync, R: Send>(items: &'a [T], f: impl Fn(&'a T) -> R + Sync) -> Vec<R> {
    map_indices(items.len(), &|index| f(&items[index]))
}

/// Applies `f` to `0..count` in parallel, and returns the results in order.
pub fn map_indices<R: Send>(count: usize, f: &(dyn Fn(usize) -> R + Sync)) -> Vec<R> {
    let slots: Vec<Mutex<Option<R>>> = (0..count).map(|_| Mutex::new(None)).collect();
    for_each_index(count, &|index| {
        let result = f(index);
        *slots[index].lock().unwrap_or_else(PoisonError::into_inner) = Some(result);
    });
    slots.into_iter().filter_map(|slot| slot.into_inner().unwrap_or_else(PoisonError::into_inner)).collect()
}

fn for_each_index(count: usize, f: &(dyn Fn(usize) + Sync)) {
    (0..count).into_par_iter().for_each(f);
}
