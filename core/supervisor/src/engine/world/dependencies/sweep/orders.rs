//! The orders of the harness: which requests to disturb, when, and how.
use super::Behaviour;
use super::choice::Chooser;
use super::eager::EagerChooser;
use super::kinds::Roles;
use super::rare::RareChooser;
use crate::engine::clock::MILLISECOND;
use crate::engine::collections::{VecMap, VecSet};
use crate::engine::world::World;
use crate::engine::world::dependencies::commands::duration;
use crate::engine::world::links::Link;
use serde_json::Value;

pub struct Order {
    pub name: String,
    pub links: VecSet<Link>,
    /// The nodes that may be stalled or halted.
    pub exposed: VecSet<usize>,
    /// The behaviours, each with the durations from which a hit picks one. Without any, a hit lasts until its release.
    pub behaviours: VecMap<Behaviour, Vec<u64>>,
    /// The time for which a request is held in all if its caller has given up.
    pub abandoned: Option<u64>,
    pub request: Option<String>,
    pub containing: Option<Vec<u8>>,
    pub period: std::ops::Range<u64>,
    /// The state of an order for many hits. Any other order ends with its first hit.
    pub standing: Option<Standing>,
}

/// The tries of earlier runs, by the roles and the name of a kind.
type Tried = VecMap<(Roles, String), VecMap<Behaviour, u64>>;

/// The kind of request at which a sweep departs from the run that it repeats, and the tries that it uses from then on.
pub struct Departure {
    pub kind: (Roles, String),
    pub tried: Tried,
}

pub struct Standing {
    pub chooser: Chooser,
    pub interval: u64,
    /// Goes before `chooser` in an eager sweep.
    pub eager: Option<EagerChooser>,
    /// Replaces `chooser` in a sweep of rare requests.
    pub rare: Option<RareChooser>,
    pub departure: Option<Departure>,
    pub tried: Tried,
    /// The number of the next hit.
    pub number: u64,
    /// If not empty, the numbers of the only hits to apply.
    pub only: VecSet<u64>,
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn by_behaviour<T>(fields: &Value, read: impl Fn(&Value) -> T) -> Result<VecMap<Behaviour, T>, String> {
    let fields = fields.as_object().into_iter().flatten();
    fields.map(|(name, value)| Ok((Behaviour::named(name)?, read(value)))).collect()
}

fn kind_of(row: &Value) -> (Roles, String) {
    let [caller, callee, name] = ["caller", "callee", "request"].map(|field| row[field].as_str().unwrap_or(""));
    ((caller.into(), callee.into()), name.into())
}

fn tried(rows: &Value) -> Result<Tried, String> {
    items(rows)
        .map(|row| Ok((kind_of(row), by_behaviour(&row["hits"], |count| count.as_u64().unwrap_or(0))?)))
        .collect()
}

fn standing(order: &Value, interval: u64, behaviours: usize) -> Result<Standing, String> {
    let departure = match &order["then"] {
        Value::Null => None,
        then => Some(Departure { kind: kind_of(then), tried: tried(&then["tried"])? }),
    };
    Ok(Standing {
        chooser: Chooser::new(order["seed"].as_u64().unwrap_or(0), interval * behaviours as u64),
        interval,
        eager: (order["eager"] == true).then(|| EagerChooser::new(interval)),
        rare: (order["rare"] == true).then(|| RareChooser::new(interval)),
        departure,
        tried: tried(&order["tried"])?,
        number: order["first"].as_u64().unwrap_or(1),
        only: items(&order["only"]).filter_map(Value::as_u64).collect(),
    })
}

impl World {
    pub(super) fn node_named(&self, name: &str) -> Result<usize, String> {
        self.nodes.iter().position(|node| node.name == name).ok_or_else(|| format!("unknown node {name:?}"))
    }

    pub(super) fn read_order(&self, order: &Value) -> Result<Order, String> {
        let node = |name: &Value| self.node_named(name.as_str().ok_or("expected a node name")?);
        let link = |pair: &Value| Ok((node(&pair[0])?, node(&pair[1])?));
        let text = |field: &str| order[field].as_str().filter(|text| !text.is_empty());
        let durations = |list: &Value| -> Vec<u64> {
            items(list).filter_map(Value::as_f64).map(|ms| (ms * MILLISECOND as f64) as u64).collect()
        };
        let behaviours = by_behaviour(&order["behaviours"], durations)?;
        let interval = duration(order, "interval_ms")?;
        Ok(Order {
            name: text("name").ok_or("name: expected a string")?.into(),
            links: items(&order["links"]).map(link).collect::<Result<_, String>>()?,
            exposed: items(&order["exposed"]).map(node).collect::<Result<_, String>>()?,
            abandoned: duration(order, "abandoned_ms")?,
            request: text("request").map(String::from),
            containing: text("containing").map(|text| text.as_bytes().to_vec()),
            period: order["from_ns"].as_u64().unwrap_or(0)..order["until_ns"].as_u64().unwrap_or(u64::MAX),
            standing: interval.map(|interval| standing(order, interval, behaviours.len())).transpose()?,
            behaviours,
        })
    }
}
