//! Tests queues, stacks and priority queues of distinct elements, on histories with indeterminate removals.

use std::fmt::Debug;
use std::time::Duration;

use crate::brute;
use crate::limits::Limits;
use crate::model::NEVER;
use crate::model::Timed;
use crate::models::{Call, Interned, Model, PriorityQueue, Queue, Stack};
use crate::monitors::{Judgement, Monitored};
use crate::objects::Object;
use crate::search::{Answer, search};
use crate::tests::common::{Random, is_long, scaled};

/// A collection after whose use some operations are of unknown result, against brute force.
fn crashed_takes<M: Monitored<Op: Debug> + Clone>(seed: u64, fresh: &M, [put, take]: [&'static str; 2], cases: usize) {
    let mut random = Random(seed);
    let (mut legal, mut illegal, mut excused, mut undecided) = (0, 0, 0, 0);
    for case in 0..cases {
        let object = random_crashes(&mut random, fresh, [put, take], false);
        let all: Vec<u32> = (0..object.ops.len() as u32).collect();
        // Where all are open at once there can be too many orders to try.
        let Some(expected) = object.brute(&all) else { continue };
        let describe =
            || object.ops.iter().map(|timed| (timed.call, timed.ret, format!("{:?}", timed.op))).collect::<Vec<_>>();
        match object.model.judge(&object.ops) {
            Judgement::Undecided => undecided += 1,
            Judgement::Linearizable => {
                assert!(expected, "case {case}: missed {:?}", describe());
                let known: Vec<u32> = all.iter().copied().filter(|&op| object.ops[op as usize].ret < NEVER).collect();
                excused += usize::from(object.brute(&known) == Some(false));
                legal += 1;
            }
            Judgement::Violation(pattern) => {
                assert!(
                    !expected,
                    "case {case}: {} {:?} blames {:?}",
                    pattern.text,
                    pattern.ops.iter().map(|x| x.0).collect::<Vec<_>>(),
                    describe()
                );
                assert_eq!(
                    confirmed(&object, &pattern.ops),
                    Some(true),
                    "case {case}: {} {:?} {:?}",
                    pattern.text,
                    pattern.ops.iter().map(|x| x.0).collect::<Vec<_>>(),
                    describe()
                );
                illegal += 1;
            }
        }
    }
    assert_eq!(undecided, 0);
    assert!(legal > cases / 3 && excused > cases / 20 && illegal > cases / 10, "{legal}, {excused}, {illegal}");
}

/// Whether there is no order of a pattern: by brute force or, if it is too long for that, by search.
fn confirmed<M: Monitored>(object: &Object<'_, M>, pattern: &[(u32, M::Op)]) -> Option<bool> {
    let parts = pattern.iter().map(|(index, op)| {
        let timed = &object.ops[*index as usize];
        (timed.call, timed.ret, op)
    });
    let (mut machine, ops) = Interned::numbered(&object.model, parts);
    let answer = brute::is_linearizable(&mut machine, &ops).map(|is_legal| !is_legal);
    answer.or_else(|| match search(&mut machine, &ops, limits()) {
        Answer::Linearizable => Some(false),
        Answer::Illegal(_) => Some(true),
        Answer::Unknown(_) => None,
    })
}

fn limits() -> Limits {
    Limits::within(Duration::from_secs(60), 1 << 30)
}

/// Elements, distinct or not, served in the order of the list, each operation seen through a random interval; many crash, some
/// fail, some lie.
fn random_crashes<M: Monitored + Clone>(
    random: &mut Random,
    fresh: &M,
    [put, take]: [&'static str; 2],
    repeats: bool,
) -> Object<'static, M> {
    let mut model = fresh.clone();
    let count = 3 + random.below(8) as u32;
    // Of those that are all open at once, brute force can try few.
    let width = if count > 7 { random.pick(&[1, 2, 4]) } else { random.pick(&[1, 3, 8, 20]) };
    let step = if count > 7 { 3 } else { random.pick(&[1, 3]) };
    let (crash, wrong) = (random.pick(&[10, 30, 50]), random.pick(&[0, 10, 40, 70]));
    let puts = random.pick(&[40, 55, 65]);
    let mut values: Vec<u32> = (0..count).collect();
    (1..values.len()).for_each(|at| values.swap(at, random.below(at as u64 + 1) as usize));
    if repeats {
        values.iter_mut().for_each(|value| *value %= 3);
    }
    let (mut state, mut ops, mut at) = (model.initial(), Vec::new(), 0);
    for id in 0..count {
        at += random.below(step + 1) as i64;
        let (call, ret) = (at - random.below(width) as i64, at + random.below(width) as i64);
        let crashes = random.chance(crash);
        let (f, argument) =
            if random.chance(puts) { (put, Some(values[id as usize].to_string())) } else { (take, None) };
        let lies = random.chance(wrong);
        let answers = values.iter().map(u32::to_string).chain(["null".to_owned()]);
        let possible = answers.map(|answer| {
            let result = (!crashes).then_some(Some(answer.as_str()));
            model.read(Call { f, argument: argument.as_deref(), result }).expect("well formed").expect("says something")
        });
        let possible: Vec<M::Op> = possible.collect();
        let right = possible.iter().find_map(|op| Some((op.clone(), model.step(&state, op)?)));
        let (mut op, next) = right.expect("a queue always has an answer");
        if lies && !crashes {
            op = possible[random.below(possible.len() as u64) as usize].clone();
        }
        // What crashed or failed may have done nothing; of what failed the history keeps no operation.
        if !crashes || random.chance(70) {
            state = next;
        }
        if !lies || !random.chance(20) {
            ops.push(Timed { call, ret: if crashes { NEVER } else { ret }, op, id });
        }
    }
    Object { key: None, model, ops }
}

/// The search, which elements that were put in more than once are for, against brute force.
fn searched(seed: u64, fresh: &(impl Monitored + Clone), fs: [&'static str; 2]) {
    let mut random = Random(seed);
    let (mut legal, mut illegal) = (0, 0);
    for case in 0..scaled(50_000) {
        let object = random_crashes(&mut random, fresh, fs, case % 4 > 0);
        let all: Vec<u32> = (0..object.ops.len() as u32).collect();
        let Some(expected) = object.brute(&all) else { continue };
        match object.search(&all, limits()) {
            Answer::Linearizable => assert!(expected, "case {case}"),
            Answer::Illegal(_) => assert!(!expected, "case {case}"),
            Answer::Unknown(stopped) => panic!("case {case}: {stopped:?}"),
        }
        legal += usize::from(expected);
        illegal += usize::from(!expected);
    }
    assert!(legal > scaled(10_000) && illegal > scaled(5_000), "{legal} legal, {illegal} illegal");
}

#[test]
fn elements_that_repeat() {
    searched(24, &Queue::default(), ["enqueue", "dequeue"]);
    searched(25, &PriorityQueue, ["enqueue", "dequeue"]);
    searched(26, &Stack::default(), ["push", "pop"]);
}

#[test]
fn queues_with_crashed_dequeues() {
    crashed_takes(21, &Queue::default(), ["enqueue", "dequeue"], scaled(100_000));
}

#[test]
fn priority_queues_with_crashed_dequeues() {
    crashed_takes(22, &PriorityQueue, ["enqueue", "dequeue"], scaled(100_000));
}

#[test]
fn stacks_with_crashed_pops() {
    crashed_takes(23, &Stack::default(), ["push", "pop"], scaled(100_000));
}

/// How a collection hands out what it holds, the newest last.
struct Kind<M: Model> {
    model: fn() -> M,
    fs: [&'static str; 2],
    next: fn(&[u32]) -> Option<usize>,
}

const QUEUE: Kind<Queue> =
    Kind { model: Queue::default, fs: ["enqueue", "dequeue"], next: |held| (!held.is_empty()).then_some(0) };
const STACK: Kind<Stack> = Kind { model: Stack::default, fs: ["push", "pop"], next: |held| held.len().checked_sub(1) };
const PRIORITY_QUEUE: Kind<PriorityQueue> = Kind {
    model: || PriorityQueue,
    fs: ["enqueue", "dequeue"],
    next: |held| (0..held.len()).min_by_key(|&at| held[at]),
};

/// What a collection does wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Nothing,
    /// Two takes got each other's answers.
    Swap,
    /// Elements get lost in the second half, one more than crashed clients can have taken: all of these crash in the first.
    Loss,
}

/// A client's wait for an answer is up to this long on either side of the moment it was served; six are served in that time.
const WAIT: u64 = 3_000;
const SERVED_EVERY: i64 = 1_000;

impl<M: Monitored> Kind<M> {
    /// One in use by some six clients at a time and emptied at the end. So many crash in the course of it; what they asked
    /// for happened or not.
    fn served(&self, count: u32, crashes: u32, fault: Fault, seed: u64) -> Object<'static, M> {
        let mut random = Random(seed);
        let mut values: Vec<u32> = (0..count).collect();
        (1..values.len()).for_each(|at| values.swap(at, random.below(at as u64 + 1) as usize));
        let (mut model, mut held, mut ops) = ((self.model)(), Vec::<u32>::new(), Vec::new());
        let mut put_at = vec![0; values.len()];
        let (mut takers, mut id, mut lifetimes) = (0, 0, Vec::new());
        let crash_until = if fault == Fault::Loss { count / 2 } else { count };
        while id < count || !held.is_empty() {
            let at = SERVED_EVERY * i64::from(id);
            let (call, ret) = (at - random.below(WAIT) as i64, at + random.below(WAIT) as i64);
            let crashed = id < crash_until && random.below(u64::from(crash_until)) < u64::from(crashes);
            let happened = !crashed || random.chance(70);
            let puts = if held.len() < 20 { 65 } else { 45 };
            let (f, argument, answer) = if id < count && random.chance(puts) {
                let value = values[id as usize];
                // What crashed may have put it in at any time.
                put_at[value as usize] = if crashed { count as usize * 2 } else { id as usize };
                // The newest but one is not what was to be taken next anyhow.
                let is_lost = fault == Fault::Loss && id > count / 2 && takers >= 0 && held.len() > 2;
                if is_lost {
                    held.remove(held.len() / 2);
                    takers -= 1;
                }
                held.extend(happened.then_some(value));
                (self.fs[0], Some(value.to_string()), None)
            } else {
                takers += i32::from(crashed);
                let taken = (self.next)(&held).filter(|_| happened).map(|at| held.remove(at));
                if let Some(value) = taken.filter(|_| !crashed) {
                    lifetimes.push((put_at[value as usize], id as usize));
                }
                (self.fs[1], None, taken.map(|value| value.to_string()))
            };
            let result = (!crashed).then_some(answer.as_deref());
            let op = model.read(Call { f, argument: argument.as_deref(), result });
            let op = op.expect("well formed").expect("says something");
            ops.push(Timed { call, ret: if crashed { NEVER } else { ret }, op, id });
            id += 1;
        }
        // One last look, which finds nothing.
        let empty = model.read(Call { f: self.fs[1], argument: None, result: Some(None) }).expect("well formed");
        let end = SERVED_EVERY * i64::from(id) + WAIT as i64;
        ops.push(Timed { call: end, ret: end + 1, op: empty.expect("says something"), id });
        if fault == Fault::Swap {
            let (first, second) = far_apart(&lifetimes).expect("some elements are there together for long");
            let op = ops[first].op.clone();
            ops[first].op = std::mem::replace(&mut ops[second].op, op);
        }
        Object { key: None, model, ops }
    }

    /// Whether a correct one passes and each fault is found, and proven, within a second.
    fn is_decided(&self) {
        let long = [(100, 10, 100), (1_000, 50, 20), (10_000, 300, 2), (100_000, 300, 1)];
        for &(count, crashes, seeds) in if is_long() { &long[..] } else { &[(100, 10, 2), (1_000, 50, 1)] } {
            for seed in 0..seeds {
                let object = self.served(count, crashes, Fault::Nothing, seed);
                assert!(object.model.judge(&object.ops) == Judgement::Linearizable, "{count}, {crashes}, seed {seed}");
                for (fault, count) in [(Fault::Swap, count.max(300)), (Fault::Loss, count.max(1_000))] {
                    let object = self.served(count, crashes, fault, seed);
                    let Judgement::Violation(pattern) = object.model.judge(&object.ops) else {
                        panic!("{fault:?} of {count}, {crashes} crashed, seed {seed}: not found")
                    };
                    assert_eq!(confirmed(&object, &pattern.ops), Some(true), "{fault:?} of {count}, seed {seed}");
                    assert!(fault == Fault::Loss || pattern.ops.len() <= 8, "{}", pattern.ops.len());
                }
            }
        }
    }
}

/// The takes of two elements that were put in, and taken, so far apart that no wait explains an exchange; given when each
/// was put in and taken, in the order of the latter.
fn far_apart(lifetimes: &[(usize, usize)]) -> Option<(usize, usize)> {
    const APART: usize = 7;
    let of = |&(first_put, first): &(usize, usize)| {
        let is_far = |&&(put, take): &&(usize, usize)| {
            take > first + APART && put.max(first_put) + APART < first && put.abs_diff(first_put) > APART
        };
        Some((first, lifetimes.iter().find(is_far)?.1))
    };
    lifetimes[lifetimes.len() / 4..].iter().find_map(of)
}

#[test]
fn long_queues() {
    QUEUE.is_decided();
}

#[test]
fn long_stacks() {
    STACK.is_decided();
}

#[test]
fn long_priority_queues() {
    PRIORITY_QUEUE.is_decided();
}
