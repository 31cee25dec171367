//! Seeded random number generator.

/// Scrambles the bits of `x` with the SplitMix64 finalizer.
pub fn mix(mut x: u64) -> u64 {
    x = x.wrapping_add(0x9e37_79b9_7f4a_7c15);
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

pub struct Random(u64);

impl Random {
    /// Creates the generator for one stream of `seed`. Drawing from one stream does not affect the others.
    pub fn stream(seed: u64, stream: u64) -> Self {
        Random(mix(seed ^ mix(stream)))
    }
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix(self.0)
    }
    /// Returns a uniform value in `range.0..range.1`, or `range.0` if that range is empty.
    pub fn within(&mut self, range: (u64, u64)) -> u64 {
        range.0 + if range.1 > range.0 { self.next() % (range.1 - range.0) } else { 0 }
    }
    pub fn exponential(&mut self, mean: u64) -> u64 {
        let share = ((self.next() >> 11) + 1) as f64 / (1u64 << 53) as f64;
        (-share.ln() * mean as f64) as u64
    }
    pub fn bernoulli(&mut self, probability: f64) -> bool {
        probability > 0.0 && ((self.next() >> 11) as f64) < probability * (1u64 << 53) as f64
    }
    pub fn bytes(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(count + 8);
        while bytes.len() < count {
            bytes.extend_from_slice(&self.next().to_le_bytes());
        }
        bytes.truncate(count);
        bytes
    }
}
