//! Vector clocks that record the known order of the begins and commits of transactions.
use super::problem::Problem;

/// A vector clock (Fidge, Mattern) for each begin and commit of a transaction.
///
/// The table has one row per point and one column per chain (see [`Problem`]). Consider the entry for point P and chain
/// C. Some points of C are known to precede P, and the entry holds the position of the last such point.
pub struct Clocks {
    width: usize,
    places: Vec<u32>,
}

impl Clocks {
    /// Returns the number of entries in a row, rounded up to a multiple of eight so that `join` can process eight at a
    /// time.
    fn width(problem: &Problem) -> usize {
        problem.chains().next_multiple_of(8)
    }

    pub fn bytes(problem: &Problem) -> usize {
        problem.points().saturating_mul(Self::width(problem) * size_of::<u32>())
    }

    pub fn new(problem: &Problem) -> Self {
        let width = Self::width(problem);
        Self { width, places: vec![0; problem.points() * width] }
    }

    #[inline]
    pub fn get(&self, point: u32, chain: u32) -> u32 {
        self.places[point as usize * self.width + chain as usize]
    }

    #[inline]
    pub fn set(&mut self, point: u32, chain: u32, place: u32) {
        self.places[point as usize * self.width + chain as usize] = place;
    }

    #[inline]
    pub fn row(&self, point: u32) -> &[u32] {
        &self.places[point as usize * self.width..(point as usize + 1) * self.width]
    }

    /// Makes every predecessor of `from` a predecessor of `to`. Returns whether the clock of `to` changed.
    #[inline]
    pub fn join(&mut self, to: u32, from: u32) -> bool {
        if to == from {
            return false;
        }
        let width = self.width;
        let (low, high) = (to.min(from) as usize * width, to.max(from) as usize * width);
        let (head, tail) = self.places.split_at_mut(high);
        let (low, high) = (&mut head[low..low + width], &mut tail[..width]);
        let (to, from) = if to < from { (low, &*high) } else { (high, &*low) };
        let mut grown = 0;
        for (mine, &theirs) in to.iter_mut().zip(from) {
            let latest = theirs.max(*mine);
            grown |= latest ^ *mine;
            *mine = latest;
        }
        grown != 0
    }

    /// Returns how many begins and commits are known to precede `point`.
    pub fn sum(&self, point: u32) -> u64 {
        self.row(point).iter().map(|&place| u64::from(place)).sum()
    }
}
