//! Segment trees for range queries over an array.
use std::ops::Range;

/// An array of optional numbers that supports range-maximum queries.
pub struct Largest {
    /// The maximum of each subtree of the segment tree. The leaves occupy the second half of the vector.
    nodes: Vec<Option<i64>>,
}

impl Largest {
    pub fn new(numbers: impl ExactSizeIterator<Item = Option<i64>>) -> Self {
        let leaves = numbers.len().next_power_of_two();
        let mut nodes = vec![None; leaves];
        nodes.extend(numbers);
        nodes.resize(2 * leaves, None);
        for node in (1..leaves).rev() {
            nodes[node] = nodes[2 * node].max(nodes[2 * node + 1]);
        }
        Self { nodes }
    }

    pub fn get(&self, at: usize) -> Option<i64> {
        self.nodes[self.nodes.len() / 2 + at]
    }

    pub fn set(&mut self, at: usize, number: Option<i64>) {
        let mut node = self.nodes.len() / 2 + at;
        self.nodes[node] = number;
        while node > 1 {
            node /= 2;
            self.nodes[node] = self.nodes[2 * node].max(self.nodes[2 * node + 1]);
        }
    }

    /// Returns the largest number in the index range `part`.
    pub fn largest(&self, part: &Range<usize>) -> Option<i64> {
        let leaves = self.nodes.len() / 2;
        let (mut start, mut end, mut largest) = (part.start + leaves, part.end + leaves, None);
        while start < end {
            if start % 2 == 1 {
                largest = largest.max(self.nodes[start]);
                start += 1;
            }
            if end % 2 == 1 {
                end -= 1;
                largest = largest.max(self.nodes[end]);
            }
            (start, end) = (start / 2, end / 2);
        }
        largest
    }

    /// Returns the first index in the range `part` whose value is greater than or equal to `least`.
    pub fn find(&self, part: &Range<usize>, least: i64) -> Option<usize> {
        self.find_below(1, 0..self.nodes.len() / 2, part, least)
    }

    fn find_below(&self, node: usize, whole: Range<usize>, part: &Range<usize>, least: i64) -> Option<usize> {
        if self.nodes[node] < Some(least) || whole.end <= part.start || part.end <= whole.start {
            return None;
        }
        if whole.len() == 1 {
            return Some(whole.start);
        }
        let middle = whole.start + whole.len() / 2;
        self.find_below(2 * node, whole.start..middle, part, least)
            .or_else(|| self.find_below(2 * node + 1, middle..whole.end, part, least))
    }
}

/// A segment tree that counts the intervals covering each position. Removing intervals lowers the counts. After the
/// count of a position reaches zero, `uncovered` reports that position exactly once.
pub struct Cover {
    /// The minimum count in each subtree. To get the actual minimum, subtract the `taken` entries of the subtree's
    /// ancestors.
    least: Vec<i64>,
    /// For each subtree, the amount subtracted from all of its counts.
    taken: Vec<i64>,
}

/// The count stored for a position that `uncovered` must skip, because it is out of range or was already reported.
const GONE: i64 = i64::MAX / 2;

impl Cover {
    pub fn new(counts: &[i64]) -> Self {
        let leaves = counts.len().next_power_of_two();
        let mut least = vec![GONE; leaves];
        least.extend(counts);
        least.resize(2 * leaves, GONE);
        for node in (1..leaves).rev() {
            least[node] = least[2 * node].min(least[2 * node + 1]);
        }
        Self { least, taken: vec![0; 2 * leaves] }
    }

    /// Removes the interval `part`, which decrements the count of each of its positions.
    pub fn uncover(&mut self, part: &Range<usize>) {
        self.uncover_below(1, 0..self.least.len() / 2, part);
    }

    fn uncover_below(&mut self, node: usize, whole: Range<usize>, part: &Range<usize>) {
        if whole.end <= part.start || part.end <= whole.start {
            return;
        }
        if part.start <= whole.start && whole.end <= part.end {
            self.least[node] -= 1;
            self.taken[node] += 1;
            return;
        }
        let middle = whole.start + whole.len() / 2;
        self.uncover_below(2 * node, whole.start..middle, part);
        self.uncover_below(2 * node + 1, middle..whole.end, part);
        self.least[node] = self.least[2 * node].min(self.least[2 * node + 1]) - self.taken[node];
    }

    /// Returns the positions in `part` that no interval covers, in order. Omits positions that an earlier call
    /// returned.
    pub fn uncovered(&mut self, part: &Range<usize>) -> Vec<usize> {
        let mut found = Vec::new();
        self.uncovered_below(1, 0..self.least.len() / 2, part, 0, &mut found);
        found
    }

    /// Finds the positions in a subtree whose count is zero, and adds them to `found`. `taken` is the sum of the
    /// decrements that are stored in the subtree's ancestors.
    fn uncovered_below(
        &mut self,
        node: usize,
        whole: Range<usize>,
        part: &Range<usize>,
        taken: i64,
        found: &mut Vec<usize>,
    ) {
        if self.least[node] > taken || whole.end <= part.start || part.end <= whole.start {
            return;
        }
        if whole.len() == 1 {
            self.least[node] = GONE;
            found.push(whole.start);
            return;
        }
        let (middle, below) = (whole.start + whole.len() / 2, taken + self.taken[node]);
        self.uncovered_below(2 * node, whole.start..middle, part, below, found);
        self.uncovered_below(2 * node + 1, middle..whole.end, part, below, found);
        self.least[node] = self.least[2 * node].min(self.least[2 * node + 1]) - self.taken[node];
    }
}
