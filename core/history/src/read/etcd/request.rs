//! An etcd request and its response, parsed from canonical JSON.
//!
//! Early versions of the report format store a step's fields in the step itself, and they mark a range with
//! `WithPrefix`. Later versions nest the fields under `Range`, `Put` and `Delete`. Fields with zero values may be
//! absent.

use crate::json::{inside, items, member, push_string};
use crate::read::cursor::quote;
use crate::read::unquoted;

type Parsed<T> = Result<T, String>;

pub struct Request {
    pub call: i64,
    pub end: i64,
    pub conditions: Vec<Condition>,
    /// The steps to execute if all conditions hold, and the steps to execute otherwise.
    pub branches: [Vec<Step>; 2],
    pub revoked_lease: Option<i64>,
    /// The response, or `None` if the outcome is indeterminate.
    pub response: Option<Response>,
}

pub struct Condition {
    pub key: String,
    /// The revision at which the key is expected to have been last modified. Zero means that the key is expected to be
    /// absent. `None` means that the condition compares the key's version or value instead.
    pub revision: Option<i64>,
}

pub enum Step {
    Get(Range),
    /// A write of a key, with the value as JSON.
    Put {
        key: String,
        value: String,
        lease: i64,
    },
    Delete {
        key: String,
    },
}

pub struct Range {
    pub start: String,
    pub extent: Extent,
    pub is_keys_only: bool,
    /// True if the request reads an earlier revision.
    pub is_historical: bool,
}

pub enum Extent {
    Key,
    Prefix,
    /// A range that ends just before the given key. The key `"\0"` means that the range is unbounded.
    Until(String),
}

pub struct Response {
    /// The store's revision after the request, or 0 if the response has no linearizable revision.
    pub revision: i64,
    pub is_failure: bool,
    /// The result of each step in the branch that was taken.
    pub results: Vec<Outcome>,
}

pub struct Outcome {
    pub found: Vec<Found>,
    /// True if etcd returned only some of the keys, because of the request's limit.
    pub has_more: bool,
    pub has_deleted: bool,
}

pub struct Found {
    pub key: String,
    pub value: String,
    pub revision: i64,
}

impl Request {
    pub fn parse(json: &str) -> Parsed<Request> {
        let required = |name| field(json, name).ok_or_else(|| expected(&format!("a request with \"{name}\""), json));
        let (input, output) = (required("Input")?, required("Output")?);
        required("Call").and(required("Return"))?;
        let mut request = Request {
            call: integer(json, "Call")?,
            end: integer(json, "Return")?,
            conditions: Vec::new(),
            branches: [Vec::new(), Vec::new()],
            revoked_lease: None,
            response: None,
        };
        let part = |name| field(input, name).ok_or_else(|| expected(&format!("an input with \"{name}\""), input));
        let reply = match text(input, "Type")?.as_str() {
            "range" => {
                request.branches[0].push(Step::Get(range(part("Range")?)?));
                field(output, "Range").map(|found| (false, vec![found]))
            }
            "txn" => {
                request.parse_transaction(part("Txn")?)?;
                field(output, "Txn").map(|txn| (is_set(txn, "Failure"), list(txn, "Results").collect()))
            }
            "leaseRevoke" => {
                request.revoked_lease = Some(integer(part("LeaseRevoke")?, "LeaseID")?);
                None
            }
            "leaseGrant" | "defragment" | "compact" => None,
            other => return Err(expected("a range, txn, leaseGrant, leaseRevoke, defragment or compact", other)),
        };
        let errors = ["Error", "Err", "ClientError", "ResultUnknown", "PartialResponse", "Persisted"];
        if let Some((is_failure, results)) = reply.filter(|_| !errors.iter().any(|name| is_set(output, name))) {
            let steps = request.branches[usize::from(is_failure)].len();
            if results.len() != steps {
                return Err(format!("expected {steps} results, one for each operation, got {}", results.len()));
            }
            if request.end < request.call {
                return Err(format!("the request returns at {}, before its call at {}", request.end, request.call));
            }
            let results = results.into_iter().map(outcome).collect::<Parsed<_>>()?;
            request.response = Some(Response { revision: integer(output, "Revision")?.max(0), is_failure, results });
        }
        Ok(request)
    }

    fn parse_transaction(&mut self, txn: &str) -> Parsed<()> {
        if member(txn, "OperationsOnSuccess").or(member(txn, "OperationsOnFailure")).is_none() {
            return Err(expected("a transaction with \"OperationsOnSuccess\"", txn));
        }
        for condition in list(txn, "Conditions") {
            let is_other = is_set(condition, "ExpectedVersion") || member(condition, "ExpectedValue").is_some();
            let revision = (!is_other).then_some(integer(condition, "ExpectedRevision")?);
            self.conditions.push(Condition { key: text(condition, "Key")?, revision });
        }
        for (branch, name) in self.branches.iter_mut().zip(["OperationsOnSuccess", "OperationsOnFailure"]) {
            *branch = list(txn, name).map(step).collect::<Parsed<_>>()?;
        }
        Ok(())
    }

    /// Returns each executed step together with its result. Returns no steps if the request is indeterminate.
    pub fn done(&self) -> impl Iterator<Item = (&Step, &Outcome)> {
        self.response
            .iter()
            .flat_map(|response| self.branches[usize::from(response.is_failure)].iter().zip(&response.results))
    }

    /// Returns the steps of both branches of an indeterminate request, because either branch may have been executed.
    /// Returns nothing for a request with a response.
    pub fn pending(&self) -> impl Iterator<Item = &Step> {
        self.branches.iter().flatten().filter(|_| self.response.is_none())
    }

    /// Returns whether the response confirms a put or a deletion. Such a request created a revision.
    pub fn has_written(&self) -> bool {
        self.done().any(|(step, outcome)| matches!(step, Step::Put { .. }) || outcome.has_deleted)
    }

    pub fn revision(&self) -> i64 {
        self.response.as_ref().map_or(0, |response| response.revision)
    }
}

impl Range {
    /// Returns whether the range includes `key`. `key` must be greater than or equal to the start of the range.
    pub fn reaches(&self, key: &str) -> bool {
        match &self.extent {
            Extent::Key => key == self.start,
            Extent::Prefix => key.starts_with(&self.start),
            Extent::Until(end) => end == "\0" || key < end.as_str(),
        }
    }
}

fn step(json: &str) -> Parsed<Step> {
    let part = |name| field(json, name).unwrap_or(json);
    match text(json, "Type")?.trim_end_matches("-operation") {
        "range" | "get" => Ok(Step::Get(range(part("Range"))?)),
        "put" => {
            let put = part("Put");
            Ok(Step::Put { key: text(put, "Key")?, value: value(put)?, lease: integer(put, "LeaseID")? })
        }
        "delete" if is_set(part("Delete"), "End") || is_set(part("Delete"), "WithPrefix") => {
            Err(expected("the deletion of a single key", part("Delete")))
        }
        "delete" => Ok(Step::Delete { key: text(part("Delete"), "Key")? }),
        other => Err(expected("a range, put or delete operation", other)),
    }
}

fn range(json: &str) -> Parsed<Range> {
    let extent = match text(json, "End")? {
        _ if is_set(json, "WithPrefix") => Extent::Prefix,
        end if end.is_empty() => Extent::Key,
        end => Extent::Until(end),
    };
    let start = text(json, if is_set(json, "Key") { "Key" } else { "Start" })?;
    Ok(Range { start, extent, is_keys_only: is_set(json, "KeysOnly"), is_historical: is_set(json, "Revision") })
}

fn outcome(json: &str) -> Parsed<Outcome> {
    let found =
        |pair| Ok(Found { key: text(pair, "Key")?, value: value(pair)?, revision: integer(pair, "ModRevision")? });
    let found: Vec<Found> = list(json, "KVs").map(found).collect::<Parsed<_>>()?;
    Ok(Outcome { has_more: integer(json, "Count")? > found.len() as i64, has_deleted: is_set(json, "Deleted"), found })
}

/// Returns the `Value` member of an object as JSON. A value of 20 bytes or more is replaced by its 32-bit FNV-1a hash.
/// An etcd report already stores most long values as this hash, but the puts of a transaction hold the full value. This
/// function hashes those values too, so that all values can be compared.
fn value(json: &str) -> Parsed<String> {
    const HASHED_BYTES_MIN: usize = 20;
    let stored = field(json, "Value").unwrap_or("{}");
    if !stored.starts_with('{') {
        return Err(expected("a value with \"Value\" or \"Hash\"", stored));
    }
    let (plain, mut hash) = (text(stored, "Value")?, integer(stored, "Hash")?);
    if plain.len() >= HASHED_BYTES_MIN {
        hash =
            plain.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)).into();
    }
    if hash != 0 {
        return Ok(format!("{{\"hash\":{hash}}}"));
    }
    let mut out = Vec::new();
    push_string(&mut out, &plain);
    Ok(String::from_utf8_lossy(&out).into_owned())
}

fn field<'a>(json: &'a str, name: &str) -> Option<&'a str> {
    member(json, name).filter(|value| *value != "null")
}

fn is_set(json: &str, name: &str) -> bool {
    field(json, name).is_some_and(|value| !matches!(value, "false" | "0" | "\"\""))
}

fn integer(json: &str, name: &str) -> Parsed<i64> {
    field(json, name)
        .map_or(Ok(0), |value| value.parse().map_err(|_| expected(&format!("an integer for \"{name}\""), value)))
}

fn text(json: &str, name: &str) -> Parsed<String> {
    let Some(value) = field(json, name) else { return Ok(String::new()) };
    let text = value.starts_with('"').then(|| unquoted(value.as_bytes())).flatten();
    text.ok_or_else(|| expected(&format!("a string for \"{name}\""), value))
}

fn list<'a>(json: &'a str, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    items(inside(field(json, name).unwrap_or_default().as_bytes())).filter_map(|item| std::str::from_utf8(item).ok())
}

fn expected(what: &str, got: &str) -> String {
    format!("expected {what}, got {}", quote(got.as_bytes()))
}
