//! Bank checker: transfers only move money, so every read of all accounts must find the same total.
//!
//! The caller may specify the expected accounts and total. Otherwise, the checker expects the accounts and total that
//! most reads returned. Two reads with different totals prove a violation, no matter which total is right. The report
//! therefore shows the unusual read next to a typical read.
//!
//! A read returns a map of accounts to balances, or a list of the balances of accounts 0, 1 and so on.
use super::confirm;
use super::object::{Object, Op, Outcome, each_key, short};
use super::report::Report;
use super::scan;
use crate::events::{Events, Malformed};
use crate::intern::{FastMap, Interner};
use crate::json;

#[derive(Clone, Debug, Default)]
pub struct Bank {
    pub accounts: Option<Vec<String>>,
    pub total: Option<i128>,
    pub negative_balances: bool,
}

pub fn check_bank(events: &impl Events, bank: &Bank) -> Result<Report, Malformed> {
    each_key(events, |object| check(object, bank))
}

/// The total and the set of accounts that a read found.
struct Read {
    op: Op,
    total: i128,
    accounts: u32,
    /// The interned number of an account whose balance was null, if any.
    empty: Option<u32>,
    negative: Option<(u32, i128)>,
}

fn check<E: Events>(object: &Object<'_, E>, bank: &Bank) -> Result<Report, Malformed> {
    let mut reads = Vec::new();
    let mut transfers = 0;
    let places = places(object);
    let mut reader = BalanceReader {
        names: Interner::new("", 0),
        places: &places,
        sets: FastMap::default(),
        list: Vec::new(),
        found: Vec::new(),
    };
    for op in object.ops() {
        match object.f(&op) {
            "read" if op.outcome == Outcome::Ok => reads.push(reader.read(object, op)?),
            "read" => {}
            "transfer" => {
                is_transfer(object, &op)?;
                transfers += usize::from(op.outcome == Outcome::Ok);
            }
            _ => return Err(object.unknown_f(&op, "a bank", "transfer and read")),
        }
    }
    let names = reader.names.into_texts();
    let given = bank.accounts.as_ref().map(|accounts| numbers(accounts, &names));
    let right = Right {
        object,
        usual_accounts: usual(reads.iter().map(|read| (read.accounts, read.op.row))),
        usual_total: usual(reads.iter().filter(|read| read.empty.is_none()).map(|read| (read.total, read.op.row))),
        sets: &reader.list,
        given: given.as_ref(),
        names: &names,
        bank,
    };
    let mut report = Report::default();
    report.count("reads", reads.len());
    report.count("transfers", transfers);
    for read in &reads {
        right.judge(&mut report, read);
    }
    confirm::bank(object, &mut report, bank);
    if let Some((total, _)) = right.usual_total.filter(|_| bank.total.is_none()) {
        report.notes.push(("total_taken_for_right", total.to_string()));
    }
    if reads.len() < 2 && (reads.is_empty() || bank.total.is_none()) {
        report.unproven(if reads.is_empty() {
            "no read returned"
        } else {
            "only one read returned, and no expected total was given"
        });
    }
    Ok(report)
}

fn is_transfer<E: Events>(object: &Object<'_, E>, op: &Op) -> Result<(), Malformed> {
    let text = object.asked(op).unwrap_or("null");
    let (mut named, mut is_whole) = (0, false);
    for member in scan::members(text) {
        match member {
            Ok(("from" | "to", _)) => named += 1,
            Ok(("amount", amount)) => is_whole = json::summand(amount).is_some(),
            Ok(_) => {}
            Err(_) => named = 3,
        }
    }
    if named == 2 && is_whole {
        return Ok(());
    }
    let needs = "a transfer needs the value {from, to, amount} with an integer amount, not";
    Err(object.malformed_call(op, format!("{needs} {}", short(text))))
}

/// Returns the account names for reads that return a list: "0", "1" and so on, up to the length of the longest list.
fn places<E: Events>(object: &Object<'_, E>) -> Vec<String> {
    let lists = object.ops().filter_map(|op| object.answer(&op).filter(|text| text.starts_with('[')));
    let longest = lists.map(|list| scan::items(list).count()).max().unwrap_or(0);
    (0..longest).map(|place| place.to_string()).collect()
}

/// A parser for the results of reads. It assigns a number to each account name and to each distinct set of accounts.
struct BalanceReader<'a> {
    names: Interner<'a>,
    places: &'a [String],
    sets: FastMap<Box<[u32]>, u32>,
    list: Vec<Box<[u32]>>,
    found: Vec<u32>,
}

impl<'a> BalanceReader<'a> {
    fn read<E: Events>(&mut self, object: &Object<'a, E>, op: Op) -> Result<Read, Malformed> {
        let text = object.answer(&op).unwrap_or("null");
        let wrong = || {
            let explanation = format!(
                "a read of a bank returns {{account: balance}} or [balance, ...] of integers, not {}",
                short(text)
            );
            object.malformed_answer(&op, explanation)
        };
        let mut read = Read { op, total: 0, accounts: 0, empty: None, negative: None };
        self.found.clear();
        let list = text.starts_with('[').then(|| self.places.iter().map(String::as_str).zip(scan::items(text)));
        let list = list.into_iter().flatten().map(|(name, balance)| Ok((name, balance?)));
        let map = scan::members(text).filter(|_| !text.starts_with('['));
        for member in list.chain(map) {
            let (name, balance) = member.map_err(|_: scan::Broken| wrong())?;
            let number = self.names.number(name);
            self.found.push(number);
            if balance == "null" {
                read.empty.get_or_insert(number);
                continue;
            }
            let balance = json::summand(balance).ok_or_else(wrong)?;
            read.total += balance;
            if balance < 0 {
                read.negative.get_or_insert((number, balance));
            }
        }
        self.found.sort_unstable();
        read.accounts = match self.sets.get(self.found.as_slice()) {
            Some(&set) => set,
            None => {
                let set: Box<[u32]> = self.found.as_slice().into();
                self.list.push(set.clone());
                let number = self.list.len() as u32 - 1;
                self.sets.insert(set, number);
                number
            }
        };
        Ok(read)
    }
}

/// Looks up the expected `accounts` in `names`, the list of account names that the reads returned.
///
/// Returns two lists: the sorted indices of the accounts that were found, and the accounts that were not found.
fn numbers(accounts: &[String], names: &[&str]) -> (Vec<u32>, Vec<String>) {
    let places: FastMap<&str, u32> = (0u32..).zip(names).skip(1).map(|(number, name)| (*name, number)).collect();
    let mut known: Vec<u32> = accounts.iter().filter_map(|name| places.get(name.as_str()).copied()).collect();
    known.sort_unstable();
    let others = accounts.iter().filter(|name| !places.contains_key(name.as_str())).cloned().collect();
    (known, others)
}

/// Returns the most common value among the (value, row) pairs, and the row where it first appears. In a tie, the value
/// that appears first wins.
fn usual<T: std::hash::Hash + Eq + Copy>(found: impl Iterator<Item = (T, u32)>) -> Option<(T, u32)> {
    let mut counts: FastMap<T, (usize, u32)> = FastMap::default();
    for (what, row) in found {
        counts.entry(what).or_insert((0, row)).0 += 1;
    }
    let most = counts.into_iter().max_by_key(|(_, (count, row))| (*count, std::cmp::Reverse(*row)));
    most.map(|(what, (_, row))| (what, row))
}

/// The expected accounts and total against which reads are checked.
struct Right<'r, 'a, E> {
    object: &'r Object<'a, E>,
    usual_accounts: Option<(u32, u32)>,
    usual_total: Option<(i128, u32)>,
    sets: &'r [Box<[u32]>],
    given: Option<&'r (Vec<u32>, Vec<String>)>,
    names: &'r [&'a str],
    bank: &'r Bank,
}

impl<E: Events> Right<'_, '_, E> {
    /// Reports the violations in one read. The total is checked only if the read has the right accounts and every
    /// account has a balance.
    fn judge(&self, report: &mut Report, read: &Read) {
        let saw = || {
            let (who, at) = (self.object.who(read.op.row), self.object.at(read.op.ret));
            format!("The read by process {who} at {at}")
        };
        let account = |number: u32| self.names[number as usize];
        if self.has_wrong_accounts(read) {
            report.find("wrong-accounts", "", || self.explain_accounts(read, &saw()));
        } else if let Some(number) = read.empty {
            let explanation = || format!("{} found account {} without a balance.", saw(), account(number));
            report.find("missing-balance", "", || (explanation(), vec![read.op.row]));
        } else {
            let right = self.bank.total.map(|total| (total, None));
            let right = right.or_else(|| self.usual_total.map(|(total, row)| (total, Some(row))));
            if let Some((total, beside)) = right.filter(|(total, _)| *total != read.total) {
                report.find("wrong-total", "", || self.explain_total(read, &saw(), total, beside));
            }
        }
        if let Some((number, balance)) = read.negative.filter(|_| !self.bank.negative_balances) {
            let explanation = || format!("{} found account {} with a balance of {balance}.", saw(), account(number));
            report.find("negative-balance", "", || (explanation(), vec![read.op.row]));
        }
    }

    fn has_wrong_accounts(&self, read: &Read) -> bool {
        match self.given {
            Some((known, others)) => !others.is_empty() || *self.sets[read.accounts as usize] != **known,
            None => self.usual_accounts.is_some_and(|(accounts, _)| accounts != read.accounts),
        }
    }

    fn explain_accounts(&self, read: &Read, saw: &str) -> (String, Vec<u32>) {
        let found = &self.sets[read.accounts as usize];
        let (right, absent, beside): (&[u32], &[String], _) = match (self.given, self.usual_accounts) {
            (Some((known, others)), _) => (known, others, None),
            (None, Some((accounts, row))) => (&self.sets[accounts as usize], &[], Some(row)),
            (None, None) => (&[], &[], None),
        };
        let names = |numbers: &[u32], than: &[u32]| -> Vec<String> {
            let differ = numbers.iter().filter(|number| !than.contains(number));
            differ.map(|&number| self.names[number as usize].to_owned()).collect()
        };
        let mut missing = names(right, found);
        missing.extend_from_slice(absent);
        let more = names(found, right);
        let list = |names: &[String]| short(&names.join(", "));
        let explanation = match (missing.is_empty(), more.is_empty()) {
            (false, true) => format!("lacks account {}", list(&missing)),
            (true, false) => format!("found account {}, which should not be there", list(&more)),
            (true, true) => "found an account twice".to_owned(),
            (false, false) => format!("lacks account {}, and found {} instead", list(&missing), list(&more)),
        };
        let than =
            beside.map_or_else(String::new, |row| format!(", unlike the read by process {}", self.object.who(row)));
        (format!("{saw} {explanation}{than}."), [read.op.row].into_iter().chain(beside).collect())
    }

    fn explain_total(&self, read: &Read, saw: &str, total: i128, beside: Option<u32>) -> (String, Vec<u32>) {
        let right = match beside {
            Some(row) => {
                let other = self.object.op(row);
                format!("the read by process {} at {} found {total}", self.object.who(row), self.object.at(other.ret))
            }
            None => format!("the accounts hold {total}"),
        };
        let explanation = format!("{saw} found {} in all, but {right}.", read.total);
        (explanation, [read.op.row].into_iter().chain(beside).collect())
    }
}
