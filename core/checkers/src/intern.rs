//! Interning of values as small integers, without parsing them.
//!
//! A check may intern a million values in a tenth of a second. For speed, the map hashes eight bytes at a time. The
//! hash need not resist attacks, since crafted values can slow down only the check of the history that contains them.
//! Small non-negative integers, which most workloads write, are looked up in an array.
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasherDefault, Hasher};

#[derive(Default)]
pub struct FastHasher(u64);

const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;

impl Hasher for FastHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for &word in words {
            self.write_u64(u64::from_le_bytes(word));
        }
        let rest = rest.iter().fold(bytes.len() as u64, |word, &byte| word << 8 | u64::from(byte));
        self.write_u64(rest);
    }

    fn write_u8(&mut self, byte: u8) {
        self.write_u64(u64::from(byte));
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(u64::from(number));
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn write_u64(&mut self, word: u64) {
        let product = u128::from(self.0 ^ word).wrapping_mul(u128::from(FACTOR) << 1 | 1);
        self.0 = (product >> 64) as u64 ^ product as u64;
        self.0 = (self.0 ^ word.rotate_left(29)).wrapping_mul(FACTOR);
    }

    fn finish(&self) -> u64 {
        self.0 ^ self.0 >> 32
    }
}

pub type FastMap<K, V> = HashMap<K, V, BuildHasherDefault<FastHasher>>;
pub type FastSet<T> = HashSet<T, BuildHasherDefault<FastHasher>>;

/// Estimates the memory of a map in bytes. If the map is about to grow, the estimate includes both the old table and
/// the new one, because the map briefly holds both.
pub fn map_bytes<K, V, S>(map: &HashMap<K, V, S>) -> usize {
    if map.capacity() == 0 {
        return 0;
    }
    // At most seven eighths of the slots are filled, and each slot has one control byte.
    let slots = (map.capacity() * 8 / 7).next_power_of_two();
    let grows_soon = map.len() * 16 > map.capacity() * 15;
    slots * (size_of::<(K, V)>() + 1) * if grows_soon { 3 } else { 1 }
}

/// A table that numbers strings in order of first appearance.
pub struct Interner<'a> {
    texts: Vec<&'a str>,
    small: Vec<u32>,
    others: FastMap<&'a str, u32>,
}

const UNKNOWN: u32 = u32::MAX;

impl<'a> Interner<'a> {
    /// Creates an interner in which `first` has number 0. Integers below `expected` are looked up in an array instead
    /// of a hash map.
    pub fn new(first: &'a str, expected: usize) -> Self {
        let mut interner = Self { texts: Vec::new(), small: vec![UNKNOWN; expected + 64], others: FastMap::default() };
        interner.number(first);
        interner
    }

    pub fn number(&mut self, text: &'a str) -> u32 {
        let next = self.texts.len() as u32;
        let number = match small_integer(text).and_then(|at| self.small.get_mut(at)) {
            Some(number) => number,
            None => self.others.entry(text).or_insert(UNKNOWN),
        };
        if *number == UNKNOWN {
            *number = next;
            self.texts.push(text);
        }
        *number
    }

    pub fn into_texts(self) -> Vec<&'a str> {
        self.texts
    }
}

/// Parses the text if it is the canonical decimal form of a small integer.
fn small_integer(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let is_canonical = !bytes.is_empty() && bytes.len() <= 9 && (bytes[0] != b'0' || bytes.len() == 1);
    if !is_canonical {
        return None;
    }
    bytes.iter().try_fold(0usize, |number, byte| byte.is_ascii_digit().then(|| number * 10 + usize::from(byte - b'0')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_texts_get_equal_numbers() {
        let mut interner = Interner::new("null", 2);
        let texts = ["0", "1", "70", "700", "00", "-1", "1.0", "\"1\"", "null", "", "123456789012", "[1,2]"];
        let numbers: Vec<u32> = texts.iter().map(|text| interner.number(text)).collect();
        assert_eq!(numbers, texts.iter().map(|text| interner.number(text)).collect::<Vec<u32>>());
        assert_eq!(numbers[8], 0);
        let mut distinct = numbers;
        distinct.sort_unstable();
        distinct.dedup();
        assert_eq!(distinct.len(), texts.len());
        assert_eq!(interner.into_texts().len(), texts.len());
    }

    #[test]
    fn a_map_that_is_nearly_full_counts_with_what_it_will_grow_to() {
        let mut map: FastMap<u64, u64> = FastMap::default();
        assert_eq!(map_bytes(&map), 0);
        let fill = |map: &mut FastMap<u64, u64>, count| {
            for i in 0..count {
                map.insert(i, i);
            }
        };
        fill(&mut map, 900);
        assert_eq!(map_bytes(&map), 2048 * 17);
        fill(&mut map, 1_790);
        assert_eq!(map_bytes(&map), 3 * 2048 * 17);
    }

    #[test]
    fn texts_with_long_common_prefixes_differ_in_hash() {
        let hash = |text: &str| {
            let mut hasher = FastHasher::default();
            hasher.write(text.as_bytes());
            hasher.finish()
        };
        let hashes: std::collections::HashSet<u64> =
            (0..100_000).map(|i| hash(&format!("client-7-value-{i}"))).collect();
        assert_eq!(hashes.len(), 100_000);
    }
}
