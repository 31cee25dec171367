//! Checks the linearizability of one register while its history is still being recorded.
//!
//! The algorithm in `zones` needs the whole history. This module instead checks each operation when it completes, and
//! then discards the operation. As in `zones`, a *chain* is a sequence of values linked by compare-and-sets. Its `min`
//! is the earliest return of its operations, and its `max` is the latest call.
//!
//! A chain's `min` is fixed when its first operation completes, since later operations return later. Only `max` grows.
//! A new chain conflicts with nothing, because no operation so far was called after its `min`. A violation between
//! chains can therefore appear only when an operation joins an older chain Y and raises `Y.max` to the operation's call
//! time `c`. This is a violation if and only if another chain X has `X.min < c` and `X.max > Y.min`. A violation within
//! a chain appears when an operation sees a value that had certainly been replaced.
//!
//! *Timing.* The checker reports a violation as soon as no future events could make the history linearizable, and never
//! earlier. Open operations may or may not take effect, so they are treated like crashed operations.
//!
//! *Cost.* Chains are ordered by `min`. A chain with `min < max` has a *forward zone* between those times. Forward
//! zones are disjoint, because an overlap would already have been reported as a violation. At most one zone can
//! therefore contain `Y.min`, and a search tree finds that zone. When `Y.max` grows, only the added time range is
//! scanned, and that range is never scanned again. The amortized cost of an operation is logarithmic in the number of
//! stored chains.
//!
//! *Memory.* Let L be the earliest call of an open operation, or the current time if none is open. Every operation that
//! completes later was called at or after L. If X.min < L and X.max > Y.min, any operation that joins Y is a violation.
//! Y's values are therefore discarded, and an operation that sees an unknown value counts as a violation. Only the
//! greatest `max` of the discarded chains is stored. A value in the middle of a chain is likewise discarded if its
//! successor was established before L. The following are retained:
//!
//! - values from open or crashed writes, as long as no operation has seen them. Such writes may take effect at any
//!   time, so each crashed write costs an entry until its value is seen and overwritten;
//! - chains that were created since L. If an operation stays open for a minute, all chains of that minute are retained;
//! - older chains that were all written concurrently, since any of them may still be the last chain.
use std::collections::BTreeSet;

use super::chains::NONE;
use crate::intern::FastMap;
use crate::model::NEVER;

/// A value, represented by an integer or a fingerprint. Equal tokens stand for equal values.
pub type Token = u128;

/// A client's request to the register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Asked {
    Read,
    Write(Token),
    Cas(Token, Token),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The history so far can still be completed to a linearizable history.
    Linearizable,
    /// This operation violated linearizability. No later event can change that.
    Violated(u32),
    /// Only the offline check can decide, for example because a value was written twice.
    NotUnique,
}

#[derive(Clone, Copy, Debug)]
struct Open {
    call: i64,
    asked: Asked,
}

/// A register value that later operations may still observe.
#[derive(Clone, Copy, Debug)]
struct Known {
    writer: u32,
    call: i64,
    /// The expected value, if a compare-and-set wrote this value.
    from: Option<Token>,
    /// The index of the value's chain, or `None` until the value is known to have been written.
    chain: Option<u32>,
    /// The time by which a compare-and-set had certainly replaced this value, or `NEVER` if no replacement is known.
    replaced: i64,
}

#[derive(Clone, Copy, Debug)]
struct Chain {
    min: i64,
    max: i64,
}

/// `sweep` first runs when more than this many values and chains are stored.
const SWEEP_AT: usize = 128;

/// The online checker of one register. Event times must be strictly increasing.
#[derive(Debug)]
pub struct OnlineRegister {
    standing: Standing,
    open: FastMap<u32, Open>,
    values: FastMap<Token, Known>,
    /// The chains of values, sorted by their earliest return time (`min`).
    chains: Vec<Chain>,
    /// The indices of the chains that have a forward zone, that is, `min < max`.
    forward: BTreeSet<u32>,
    /// The latest call time (`max`) among all discarded chains.
    forgotten_max: i64,
    sweep_at: usize,
}

/// The error that signals a violation. The caller blames the operation that it is processing.
struct Impossible;

impl OnlineRegister {
    pub fn new(initial: Token) -> Self {
        let always = Known { writer: NONE, call: i64::MIN, from: None, chain: Some(0), replaced: NEVER };
        Self {
            standing: Standing::Linearizable,
            open: FastMap::default(),
            values: FastMap::from_iter([(initial, always)]),
            chains: vec![Chain { min: i64::MIN, max: i64::MIN }],
            forward: BTreeSet::new(),
            forgotten_max: i64::MIN,
            sweep_at: SWEEP_AT,
        }
    }

    pub fn standing(&self) -> Standing {
        self.standing
    }

    /// Returns the number of operations, values and chains stored.
    pub fn remembered(&self) -> usize {
        self.open.len() + self.values.len() + self.chains.len()
    }

    fn is_settled(&self) -> bool {
        self.standing != Standing::Linearizable
    }

    pub fn invoke(&mut self, op: u32, call: i64, asked: Asked) {
        if self.is_settled() {
            return;
        }
        let (from, to) = match asked {
            Asked::Read => (None, None),
            Asked::Write(to) => (None, Some(to)),
            Asked::Cas(from, to) => (Some(from), Some(to)),
        };
        self.open.insert(op, Open { call, asked });
        if let Some(to) = to {
            let known = Known { writer: op, call, from, chain: None, replaced: NEVER };
            if self.values.insert(to, known).is_some() {
                self.settle(Standing::NotUnique);
            }
        }
    }

    /// Records that `op` completed successfully at time `ret`. For a read, `found` is the result.
    pub fn ok(&mut self, op: u32, ret: i64, found: Token) {
        let Some(open) = self.open.remove(&op) else { return };
        let judged = match open.asked {
            Asked::Read => self.see(found, open.call, ret),
            Asked::Write(to) | Asked::Cas(_, to) => self.establish_written(op, to, ret),
        };
        if judged.is_err() {
            return self.settle(Standing::Violated(op));
        }
        if self.values.len() + self.chains.len() > self.sweep_at {
            self.sweep(ret);
        }
    }

    /// Records that `op` did not take effect and never will.
    pub fn fail(&mut self, op: u32) {
        let Some(open) = self.open.remove(&op) else { return };
        let (Asked::Write(to) | Asked::Cas(_, to)) = open.asked else { return };
        let is_unseen = |known: &Known| known.writer == op && known.chain.is_none();
        if self.values.get(&to).is_some_and(is_unseen) {
            self.values.remove(&to);
        } else {
            self.settle(Standing::Violated(op)); // its value was observed
        }
    }

    /// Records that `op` failed but reported the current value, and treats `op` as a read from now on.
    pub fn fail_to_read(&mut self, op: u32) {
        let call = self.open.get(&op).map(|open| open.call);
        self.fail(op);
        if let (Some(call), false) = (call, self.is_settled()) {
            self.open.insert(op, Open { call, asked: Asked::Read });
        }
    }

    /// Records a violation if `op` is a compare-and-set that expected `found`, the value that its refusal reported.
    pub fn check_refusal(&mut self, op: u32, found: Token) {
        if self.open.get(&op).is_some_and(|open| matches!(open.asked, Asked::Cas(from, _) if from == found)) {
            self.settle(Standing::Violated(op));
        }
    }

    /// Records that `op` is indeterminate.
    pub fn crash(&mut self, op: u32) {
        self.open.remove(&op);
    }

    fn settle(&mut self, standing: Standing) {
        self.standing = standing;
        self.open = FastMap::default();
        self.values = FastMap::default();
        self.chains = Vec::new();
        self.forward = BTreeSet::new();
    }

    fn see(&mut self, value: Token, call: i64, ret: i64) -> Result<(), Impossible> {
        let (chain, written) = self.establish(value, ret)?;
        if self.values.get(&value).is_none_or(|known| known.replaced < call) {
            return Err(Impossible);
        }
        self.join(chain, call.max(written))
    }

    fn establish_written(&mut self, op: u32, value: Token, ret: i64) -> Result<(), Impossible> {
        // If the value is unknown or has another writer, it has since been seen, overwritten and discarded.
        let is_new = |known: &Known| known.writer == op && known.chain.is_none();
        if !self.values.get(&value).is_some_and(is_new) {
            return Ok(());
        }
        let (chain, written) = self.establish(value, ret)?;
        self.join(chain, written)
    }

    /// Records that a value was certainly written before `ret`.
    ///
    /// The value's writer must then have taken effect. If that writer is a compare-and-set, the value that it expected
    /// must have been written too, and so on.
    ///
    /// Returns the index of the value's chain, and the latest call time among these writers. A writer does not count if
    /// it was already known to have taken effect.
    fn establish(&mut self, value: Token, ret: i64) -> Result<(u32, i64), Impossible> {
        let mut led: Vec<Token> = Vec::new();
        let mut at = value;
        let mut chain = loop {
            // The value was either not written before it was seen, or is no longer visible.
            let known = self.values.get(&at).ok_or(Impossible)?;
            if known.chain.is_some() {
                break known.chain;
            }
            led.push(at);
            if led.len() > self.values.len() {
                return Err(Impossible); // a cycle of compare-and-sets
            }
            match known.from {
                Some(from) => at = from,
                None => break None,
            }
        };
        let mut call = i64::MIN;
        for value in led.into_iter().rev() {
            let place = chain.unwrap_or_else(|| self.begin(ret));
            chain = Some(place);
            let Some(known) = self.values.get_mut(&value) else { continue };
            known.chain = chain;
            call = call.max(known.call);
            if let Some(before) = known.from.and_then(|from| self.values.get_mut(&from)) {
                if before.replaced != NEVER {
                    return Err(Impossible); // two updates of one value
                }
                before.replaced = ret;
            }
        }
        Ok((chain.unwrap_or_default(), call))
    }

    fn begin(&mut self, min: i64) -> u32 {
        self.chains.push(Chain { min, max: i64::MIN });
        self.chains.len() as u32 - 1
    }

    /// Adds an operation with call time `call` to the chain at index `place`.
    fn join(&mut self, place: u32, call: i64) -> Result<(), Impossible> {
        let Chain { min, max } = self.chains[place as usize];
        if call <= max {
            return Ok(());
        }
        if self.forgotten_max > min {
            return Err(Impossible);
        }
        if max <= min {
            self.not_inside(min.min(call), min)?;
        }
        self.nothing_inside(place, min.max(max), call)?;
        self.chains[place as usize].max = call;
        if call > min {
            self.forward.insert(place);
        }
        Ok(())
    }

    /// Fails if a forward zone (`min < max`) begins before the time `until` and ends after the time `min`.
    fn not_inside(&self, until: i64, min: i64) -> Result<(), Impossible> {
        let end = self.chains.partition_point(|chain| chain.min < until) as u32;
        match self.forward.range(..end).next_back() {
            Some(&held) if self.chains[held as usize].max > min => Err(Impossible),
            _ => Ok(()),
        }
    }

    /// Fails if the chain Y at index `place` conflicts with another chain X. They conflict if `X.min` lies in
    /// `from..call` and `X.max > Y.min`.
    fn nothing_inside(&self, place: u32, from: i64, call: i64) -> Result<(), Impossible> {
        let min = self.chains[place as usize].min;
        let start = self.chains.partition_point(|chain| chain.min < from);
        let inside = self.chains[start..].iter().zip(start as u32..).take_while(|(chain, _)| chain.min < call);
        match inside.into_iter().any(|(chain, other)| other != place && chain.max > min) {
            true => Err(Impossible),
            false => Ok(()),
        }
    }

    /// Discards state that can no longer affect the verdict. Runs automatically whenever the stored state doubles.
    pub fn sweep(&mut self, now: i64) {
        let earliest = self.open.values().map(|open| open.call).fold(now, i64::min);
        let old = self.chains.partition_point(|chain| chain.min < earliest);
        let (mut first, mut second) = (NONE, self.forgotten_max);
        let mut greatest = i64::MIN;
        for (place, chain) in self.chains[..old].iter().enumerate() {
            if chain.max > greatest {
                second = second.max(greatest);
                (first, greatest) = (place as u32, chain.max);
            } else {
                second = second.max(chain.max);
            }
        }
        let greatest_all = second.max(greatest);
        let is_dead = |place: usize, chain: &Chain| {
            let others_max = if place as u32 == first { second } else { greatest_all };
            place < old && chain.min < others_max
        };
        let mut places = vec![NONE; self.chains.len()];
        let mut kept = Vec::new();
        for (place, chain) in self.chains.iter().enumerate() {
            if is_dead(place, chain) {
                self.forgotten_max = self.forgotten_max.max(chain.max);
            } else {
                places[place] = kept.len() as u32;
                kept.push(*chain);
            }
        }
        self.chains = kept;
        self.forward =
            self.forward.iter().map(|&place| places[place as usize]).filter(|&place| place != NONE).collect();
        self.values.retain(|_, known| {
            let Some(chain) = known.chain else { return true };
            known.chain = Some(places[chain as usize]);
            known.chain != Some(NONE) && known.replaced >= earliest
        });
        let left = self.values.len() + self.chains.len();
        self.values.shrink_to(2 * left);
        self.sweep_at = SWEEP_AT.max(2 * left);
    }
}
