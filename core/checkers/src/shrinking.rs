//! Removes the operations that the proof of a violation does not need.
use crate::limits::Limits;

/// The maximum number of attempts. A proof of ten operations among a million needs about 400.
const TRIALS_MAX: usize = 500;

/// Tries to remove large chunks of `kept` first, then halves the chunk size.
///
/// `trial` receives the current proof and what would remain of it. It returns a shorter proof, or `None` if the chunk
/// is needed.
pub fn shrink(
    mut kept: Vec<u32>,
    limits: Limits,
    mut trial: impl FnMut(&[u32], Vec<u32>) -> Option<Vec<u32>>,
) -> Vec<u32> {
    let mut trials = 0;
    let mut size = kept.len().next_power_of_two().div_ceil(2);
    while size > 0 {
        let mut at = 0;
        while at < kept.len() && trials < TRIALS_MAX && !limits.is_over() {
            trials += 1;
            let rest = [&kept[..at], &kept[kept.len().min(at + size)..]].concat();
            match trial(&kept, rest) {
                Some(shorter) => kept = shorter,
                None => at += size,
            }
        }
        size /= 2;
    }
    kept
}
