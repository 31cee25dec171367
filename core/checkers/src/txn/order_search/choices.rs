//! Records which combinations of writer orders are impossible, and uses a SAT solver to find a combination that avoids
//! them.
use batsat::{BasicSolver, Lit, SolverInterface, Var, lbool};

use super::problem::Problem;
use crate::intern::FastMap;
use crate::txn::history::NONE;

/// Two transactions that write the same key. The pair lists them in the order that the search chose.
pub type Choice = (u32, u32);

/// The forbidden sets of choices, and a SAT solver. The solver finds a combination of choices that contains none of
/// these sets.
#[derive(Default)]
pub struct Choices {
    solver: BasicSolver,
    variables: FastMap<Choice, Var>,
    /// For each SAT variable, the pair of transactions that the variable orders. The lower transaction number comes
    /// first.
    pairs: Vec<Choice>,
    /// The literals of all clauses, concatenated. `ends` holds the index at which each clause ends.
    ///
    /// Each forbidden set of choices becomes one clause, which requires at least one of those choices to be reversed. A
    /// literal is encoded as `2 * variable`, plus 1 if it puts the lower-numbered transaction first.
    literals: Vec<u32>,
    ends: Vec<u32>,
}

impl Choices {
    /// Forbids this combination of choices. Returns false if that leaves no solution.
    pub fn forbid(&mut self, choices: &[Choice]) -> bool {
        let mut clause: Vec<Lit> = Vec::with_capacity(choices.len());
        for &(first, second) in choices {
            let pair = (first.min(second), first.max(second));
            let (solver, pairs) = (&mut self.solver, &mut self.pairs);
            let variable = *self.variables.entry(pair).or_insert_with(|| {
                pairs.push(pair);
                solver.new_var(lbool::UNDEF, true)
            });
            let is_lower_first = first > second;
            clause.push(Lit::new(variable, is_lower_first));
            self.literals.push(variable.idx() << 1 | u32::from(is_lower_first));
        }
        self.ends.push(self.literals.len() as u32);
        self.solver.add_clause_reuse(&mut clause)
    }

    /// Solves for choices that avoid every forbidden combination. Returns false if there is no solution.
    pub fn solve(&mut self) -> bool {
        self.solver.solve_limited(&[]) == lbool::TRUE
    }

    /// Returns the two transactions in the order that the SAT solver last chose. If no clause mentions the pair, the
    /// lower number comes first.
    pub fn chosen(&self, one: u32, other: u32) -> Choice {
        let (low, high) = (one.min(other), one.max(other));
        match self.variables.get(&(low, high)) {
            Some(&variable) if self.solver.value_var(variable) != lbool::TRUE => (high, low),
            _ => (low, high),
        }
    }

    /// Selects the writer orders that the schedule must follow from now on.
    ///
    /// Takes one choice per clause from the solver's last solution, and prefers choices that undo only a small part of
    /// the schedule. Returns the chosen predecessors of each transaction. Also returns how many steps at the start of
    /// the schedule stay valid.
    pub fn keep(&self, problem: &Problem, place: &[u32]) -> (FastMap<u32, Vec<u32>>, u32) {
        // For each variable: the literal that holds, whether it is enforced, and the position of its second transaction
        // if the first is not placed before it.
        let chosen = |(variable, &(low, high)): (usize, &Choice)| {
            let is_lower_first = self.solver.value_var(Var::unsafe_from_idx(variable as u32)) == lbool::TRUE;
            let (first, second) = if is_lower_first { (low, high) } else { (high, low) };
            let (commit, begin) = (place[problem.commit(first) as usize], place[problem.begin(second) as usize]);
            let stays = if commit < begin { NONE } else { begin };
            (u32::from(is_lower_first), stays, false)
        };
        let mut chosen: Vec<(u32, u32, bool)> = self.pairs.iter().enumerate().map(chosen).collect();
        let mut back = u32::MAX;
        for set in (0..self.ends.len()).rev() {
            let start = if set == 0 { 0 } else { self.ends[set - 1] };
            let mut best: Option<(u32, u32)> = None;
            let mut is_kept = false;
            for &literal in &self.literals[start as usize..self.ends[set] as usize] {
                let (value, stays, kept) = chosen[(literal >> 1) as usize];
                if value == literal & 1 {
                    is_kept |= kept;
                    if best.is_none_or(|best| stays > best.0) {
                        best = Some((stays, literal >> 1));
                    }
                }
            }
            if let Some((stays, variable)) = best.filter(|_| !is_kept) {
                chosen[variable as usize].2 = true;
                back = back.min(stays);
            }
        }
        let mut kept: FastMap<u32, Vec<u32>> = FastMap::default();
        for (&(low, high), &(is_lower_first, ..)) in self.pairs.iter().zip(&chosen).filter(|(_, chosen)| chosen.2) {
            let (first, second) = if is_lower_first == 1 { (low, high) } else { (high, low) };
            kept.entry(second).or_default().push(first);
        }
        (kept, back)
    }
}
