//! Chooses the outcomes of indeterminate transactions so that the group consumes each record of its gaps once.
//!
//! One transaction polls several logs, so a choice for one gap affects the others. That is an exact cover problem,
//! which a SAT solver decides.
use batsat::{BasicSolver, Lit, SolverInterface, lbool};

use super::meter::{Meter, OUT_OF_TIME, Stop};
use crate::intern::FastMap;

/// The solver's memory for a literal, with its share of the clause, its watches and its variable.
const LITERAL_BYTES: usize = 64;

pub struct Record {
    pub message: u32,
    pub offset: i64,
    /// The transaction that must commit for the record to exist, unless it certainly exists.
    pub sender: Option<u32>,
    /// The transactions that consume the record if they commit.
    pub pollers: Vec<u32>,
}

/// The records of one gap, in the order of their offsets.
#[derive(Default)]
pub struct Demand {
    pub records: Vec<Record>,
    /// Whether the group has consumed a later record. Otherwise, it need only consume a prefix of these.
    pub is_passed: bool,
    /// Whether a committed transaction may have consumed any of the records.
    pub is_excused: bool,
    /// The transactions that may have consumed any of the records if they commit.
    pub fillers: Vec<u32>,
}

impl Demand {
    /// Returns the position of the first record that needs a consumer, and has no candidate.
    pub fn first_unfillable(&self) -> Option<usize> {
        if !self.is_passed || self.is_excused || !self.fillers.is_empty() {
            return None;
        }
        self.records.iter().position(|record| record.sender.is_none() && record.pollers.is_empty())
    }
}

pub enum Answer {
    Filled,
    /// Every choice that fills the gaps commits a transaction whose records nobody has seen.
    NeedsInvisible,
    /// No choice fills the gaps at these positions together.
    Impossible(Vec<usize>),
}

pub fn choose(demands: &[Demand], invisible: &[u32], meter: &Meter) -> Result<Answer, Stop> {
    let mut formula = Formula { solver: BasicSolver::default(), commits: FastMap::default(), meter };
    let limits = meter.limits;
    formula.solver.cb_mut().set_stop(move || limits.is_over());
    let mut required: Vec<(usize, Lit)> = Vec::new();
    for (position, demand) in demands.iter().enumerate() {
        let is_required = demand.is_passed.then(|| formula.variable());
        required.extend(is_required.map(|literal| (position, literal)));
        formula.add_demand(demand, is_required)?;
    }
    let filled: Vec<Lit> = required.iter().map(|&(_, literal)| literal).collect();
    let aborted = invisible.iter().filter_map(|number| formula.commits.get(number)).map(|&commits| !commits);
    let filled_by_visible: Vec<Lit> = filled.iter().copied().chain(aborted).collect();
    if formula.solve(&filled_by_visible)? {
        return Ok(Answer::Filled);
    }
    if formula.solve(&filled)? {
        return Ok(Answer::NeedsInvisible);
    }
    required.retain(|(_, literal)| formula.solver.unsat_core_contains_var(literal.var()));
    Ok(Answer::Impossible(required.into_iter().map(|(position, _)| position).collect()))
}

struct Formula<'m> {
    solver: BasicSolver,
    commits: FastMap<u32, Lit>,
    meter: &'m Meter,
}

impl Formula<'_> {
    fn variable(&mut self) -> Lit {
        Lit::new(self.solver.new_var_default(), true)
    }

    /// Returns for each transaction the literal that says that it commits.
    fn commits(&mut self, transactions: impl IntoIterator<Item = u32>) -> Vec<Lit> {
        let (solver, commits) = (&mut self.solver, &mut self.commits);
        let literal = |number| *commits.entry(number).or_insert_with(|| Lit::new(solver.new_var_default(), true));
        transactions.into_iter().map(literal).collect()
    }

    fn add(&mut self, mut clause: Vec<Lit>) -> Result<(), Stop> {
        self.meter.grow(clause.len() * LITERAL_BYTES)?;
        self.solver.add_clause_reuse(&mut clause);
        Ok(())
    }

    /// Returns a new literal that each of `causes` implies.
    fn implied_by(&mut self, causes: impl IntoIterator<Item = Lit>) -> Result<Lit, Stop> {
        let effect = self.variable();
        for cause in causes {
            self.add(vec![!cause, effect])?;
        }
        Ok(effect)
    }

    fn add_at_most_one(&mut self, literals: &[Lit]) -> Result<(), Stop> {
        let Some((&first, others)) = literals.split_first() else { return Ok(()) };
        let mut any_earlier = first;
        for &literal in others {
            self.add(vec![!any_earlier, !literal])?;
            any_earlier = self.implied_by([any_earlier, literal])?;
        }
        Ok(())
    }

    /// Adds that a record has at most one consumer, and has one if the group has passed it.
    fn add_demand(&mut self, demand: &Demand, is_required: Option<Lit>) -> Result<(), Stop> {
        let is_excused = self.variable();
        if !demand.is_excused {
            let fillers = self.commits(demand.fillers.iter().copied());
            self.add([vec![!is_excused], fillers].concat())?;
        }
        let mut is_passed = is_required;
        for record in demand.records.iter().rev() {
            let pollers = self.commits(record.pollers.iter().copied());
            self.add_at_most_one(&pollers)?;
            if let Some(is_passed) = is_passed {
                let is_absent = self.commits(record.sender).into_iter().map(|commits| !commits);
                self.add([!is_passed, is_excused].into_iter().chain(is_absent).chain(pollers.clone()).collect())?;
            }
            if !pollers.is_empty() {
                is_passed = Some(self.implied_by(pollers.into_iter().chain(is_passed))?);
            }
        }
        for rivals in demand.records.chunk_by(|one, other| one.offset == other.offset) {
            let senders = self.commits(rivals.iter().filter_map(|record| record.sender));
            self.add_at_most_one(&senders)?;
        }
        Ok(())
    }

    fn solve(&mut self, assumptions: &[Lit]) -> Result<bool, Stop> {
        self.meter.check()?;
        let answer = self.solver.solve_limited(assumptions);
        if answer == lbool::UNDEF {
            return Err(OUT_OF_TIME);
        }
        Ok(answer == lbool::TRUE)
    }
}
