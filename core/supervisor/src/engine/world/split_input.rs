//! Seeded splitting and coalescing of a Maelstrom program's standard input.
//!
//! A pipe keeps no message boundaries, so one read can return part of a line or several lines. Some programs assume
//! that each read returns exactly one line. Such a program fails as soon as it falls behind its input.
use crate::engine::clock::MILLISECOND;
use crate::engine::random::Random;

/// The longest time for which input is held back.
const DELAY_MAX: u64 = 2 * MILLISECOND;

pub struct Splitter {
    random: Random,
    held: Vec<u8>,
}

impl Splitter {
    pub fn new(random: Random) -> Self {
        Splitter { random, held: vec![] }
    }
    /// Accepts new input, returns the part to deliver now, and holds back the rest.
    ///
    /// Also returns a delay if this call holds back input and nothing was held before. The caller must call `release`
    /// after that delay.
    pub fn accept<'a>(&mut self, text: &'a [u8]) -> (&'a [u8], Option<u64>) {
        let was_holding = !self.held.is_empty();
        let count = match self.random.within((0, 8)) {
            _ if was_holding => 0,
            0 => 0,
            1 => self.random.within((0, text.len() as u64)) as usize,
            _ => text.len(),
        };
        self.held.extend(&text[count..]);
        let begins = !was_holding && !self.held.is_empty();
        (&text[..count], begins.then(|| self.random.within((0, DELAY_MAX))))
    }
    /// Removes and returns the input that was held back.
    pub fn release(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_split_and_coalesced_but_never_changed() {
        let mut splitter = Splitter::new(Random::stream(1, 0));
        let lines: Vec<String> = (0..200).map(|number| format!("line {number}\n")).collect();
        let mut reads = vec![];
        for three in lines.chunks(3) {
            let mut releases = 0;
            for line in three {
                let (now, delay) = splitter.accept(line.as_bytes());
                reads.push(now.to_vec());
                releases += usize::from(delay.is_some());
            }
            reads.extend((0..releases).map(|_| splitter.release()));
        }
        assert_eq!(reads.concat(), lines.concat().as_bytes());
        assert!(reads.iter().any(|read| read.last().is_some_and(|last| *last != b'\n')));
        assert!(reads.iter().any(|read| read.iter().filter(|byte| **byte == b'\n').count() > 1));
    }
}
