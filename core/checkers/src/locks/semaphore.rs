//! The refusals of a semaphore. A refused acquire observes that too few permits were free.
use super::Refusal;
use super::proof::{Trace, prove};
use crate::events::Events;
use crate::limits::Limits;
use crate::models::{Call, Interned, Model, PermitOp, Permits, Readable};
use crate::objects::{Finding, Object};
use crate::search::{Answer, search};

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Act {
    Done(PermitOp),
    FewerThan(u32),
}

struct Semaphore(Permits);

impl Model for Semaphore {
    type State = <Permits as Model>::State;
    type Op = Act;

    fn initial(&self) -> Self::State {
        self.0.initial()
    }

    fn unknown(&self) -> Option<Self::State> {
        self.0.unknown()
    }

    fn step(&self, state: &Self::State, act: &Act) -> Option<Self::State> {
        let (least, most) = *state;
        match *act {
            Act::Done(op) => self.0.step(state, &op),
            Act::FewerThan(count) => (least < count).then(|| (least, most.min(count - 1))),
        }
    }

    fn is_read_only(&self, act: &Act) -> bool {
        match act {
            Act::Done(op) => self.0.is_read_only(op),
            Act::FewerThan(_) => true,
        }
    }
}

pub(super) fn check(events: &impl Events, lock: &Object<'_, Permits>, refusals: &[Refusal], limits: Limits) -> Finding {
    let mut permits = lock.model;
    let mut trace = Trace::of(lock, |timed| Act::Done(timed.op));
    for refusal in refusals {
        let call = Call { f: events.f(refusal.call), argument: events.value(refusal.call), result: None };
        if let Ok(Some(PermitOp::Acquire(count))) = permits.read(call) {
            trace.add_refusal(refusal, Act::FewerThan(count));
        }
    }
    let model = Semaphore(permits);
    let (mut machine, ops) = Interned::numbered(&model, trace.ops.iter().map(|op| (op.call, op.ret, &op.op)));
    match search(&mut machine, &ops, limits) {
        Answer::Linearizable => Finding::Linearizable,
        Answer::Unknown(stopped) => Finding::OutOfBudget(stopped),
        Answer::Illegal(refutation) => {
            let proof = prove(&mut machine, &ops, trace.first_refusal, refutation, limits);
            trace.finding(events, proof, |refusal, _| {
                let Act::FewerThan(count) = refusal.op else { unreachable!("only refusals observe") };
                format!("at least {count} of {} permits were free during the whole request", permits.all)
            })
        }
    }
}
