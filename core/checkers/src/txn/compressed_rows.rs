//! A table whose rows are lists of numbers of different lengths, stored in two flat arrays.

/// The members of each row, in insertion order.
pub struct Rows {
    first: Vec<u32>,
    second: Vec<u32>,
}

impl Rows {
    pub fn new(pairs: &[(u32, u32)], rows: u32) -> Self {
        let mut first = vec![0u32; rows as usize + 2];
        pairs.iter().for_each(|pair| first[pair.0 as usize + 2] += 1);
        for row in 2..first.len() {
            first[row] += first[row - 1];
        }
        let mut second = vec![0; pairs.len()];
        for &(row, member) in pairs {
            let place = &mut first[row as usize + 1];
            second[*place as usize] = member;
            *place += 1;
        }
        first.pop();
        Self { first, second }
    }

    #[inline]
    pub fn get(&self, row: u32) -> &[u32] {
        &self.second[self.first[row as usize] as usize..self.first[row as usize + 1] as usize]
    }
}
