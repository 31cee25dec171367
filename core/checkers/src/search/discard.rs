//! Frees the memory of a finished search in the background.
//!
//! A 30-second search leaves millions of small states, and freeing them would delay the result by seconds past the
//! deadline.
use std::thread::Builder;

/// The calling thread frees a value directly if the value has at most this many allocations. For such a value, a
/// background thread would be slower.
const SMALL_MAX: usize = 10_000;

/// Frees a value made of `parts` allocations, in the background if there are many.
pub fn discard<T: Send + 'static>(parts: usize, whole: T) {
    if parts > SMALL_MAX {
        drop_in_background(Box::new(whole));
    }
}

fn drop_in_background(value: Box<dyn Send>) {
    // If the thread cannot be spawned, the value is dropped immediately.
    let _ = Builder::new().name("discard".to_owned()).spawn(move || drop(value));
}
