//! The control commands for faults on dependencies. The crate documentation describes them.
use super::exchanges::{Action, Hit, Order};
use super::relays::Relaying;
use super::{Disruption, Lookup, Side};
use crate::engine::clock::MILLISECOND;
use crate::engine::random::Random;
use crate::engine::world::World;
use crate::engine::world::links::Link;
use serde_json::{Value, json};

/// Reads an optional duration in milliseconds, and returns it in nanoseconds.
pub(super) fn duration(command: &Value, name: &str) -> Result<Option<u64>, String> {
    match (&command[name], command[name].as_f64()) {
        (Value::Null, _) => Ok(None),
        (_, Some(ms @ 0.0..1e12)) => Ok(Some((ms * MILLISECOND as f64) as u64)),
        _ => Err(format!("{name}: expected a non-negative duration")),
    }
}

fn disruption(command: &Value) -> Result<Disruption, String> {
    let pause = duration(command, "delay_ms")?.unwrap_or(0);
    let at_least = |least: f64, name: &str| {
        let number = command[name].as_f64().filter(|number| *number >= least);
        number.ok_or_else(|| format!("{name}: expected a number of at least {least}"))
    };
    Ok(match command["kind"].as_str().unwrap_or_default() {
        "delay" => Disruption::Delay { delay_ns: pause, jitter_ns: duration(command, "jitter_ms")?.unwrap_or(0) },
        "loss" => Disruption::Loss(at_least(0.0, "loss")?),
        "rate" => {
            let bytes_per_second = (at_least(1.0, "rate_kbit")? * 1000.0 / 8.0) as u64;
            Disruption::Relay(Relaying::Rate { bytes_per_second })
        }
        "slice" => Disruption::Relay(Relaying::Slice { size: at_least(1.0, "size")? as usize, pause }),
        "truncate" => Disruption::Relay(Relaying::Truncate { size: at_least(0.0, "size")? as usize, pause }),
        "slow-close" => Disruption::Relay(Relaying::SlowClose { pause }),
        "limit" => Disruption::Relay(Relaying::Limit { size: at_least(0.0, "size")? as usize }),
        "abort" => Disruption::Relay(Relaying::Abort { pause }),
        "discard" => Disruption::Relay(Relaying::Discard { silence: (pause > 0).then_some(pause) }),
        "cut" => Disruption::Cut,
        "refuse" => Disruption::Refuse,
        "stall" => Disruption::Stall,
        "reset" => Disruption::Reset,
        "vanish" => Disruption::Vanish(Side::Server),
        "vanish-caller" => Disruption::Vanish(Side::Client),
        "dns" => Disruption::Lookups(Lookup::Failed),
        "dns-timeout" => Disruption::Lookups(Lookup::Unanswered),
        other => return Err(format!("kind: unknown disruption {other:?}")),
    })
}

fn receiver(command: &Value) -> Result<Option<Side>, String> {
    match command["direction"].as_str().unwrap_or("both") {
        "both" => Ok(None),
        "requests" => Ok(Some(Side::Server)),
        "replies" => Ok(Some(Side::Client)),
        other => Err(format!("direction: unknown direction {other:?}")),
    }
}

fn action(command: &Value) -> Result<Action, String> {
    Ok(match command["action"].as_str().unwrap_or_default() {
        "delay" => Action::Delay,
        "lose" => Action::Lose,
        "pause-caller" => Action::Pause(Side::Client),
        "pause-callee" => Action::Pause(Side::Server),
        other => return Err(format!("action: unknown action {other:?}")),
    })
}

impl World {
    /// Executes a command about dependencies. `links` holds the command's pairs of a client and a server.
    pub fn dependency_command(&mut self, command: &Value, links: &[Link]) -> Result<Value, String> {
        let now = self.clock.now();
        let since = now.saturating_sub(duration(command, "recent_ms")?.unwrap_or(0));
        let fault = || command["fault"].as_str().ok_or("fault: expected a name");
        Ok(match command["do"].as_str().unwrap_or_default() {
            "dependencies" => {
                let mut links = self.dependencies.exchanges.links_since(since);
                if command["idle"] == true {
                    links.extend(self.open_flows().iter().map(|(flow, _)| flow.link));
                }
                links.iter().map(|link| json!(self.names_of(*link))).collect()
            }
            "requests" if command["reach"] == true => self.describe_reach(),
            "requests" => {
                let steps = self.dependencies.requests.steps();
                steps.map(|(node, at, sent, served)| json!([self.nodes[node].name, now - at, sent, served])).collect()
            }
            "disrupt" => {
                self.start_disruption(fault()?, links, disruption(command)?, receiver(command)?);
                self.describe_hits(fault()?)
            }
            "restore" => {
                self.end_discarded_streams(fault()?);
                let hits = self.describe_hits(fault()?);
                self.end_disruption(fault()?);
                self.stagger_freed_connections();
                hits
            }
            "intercept" => {
                let order = Order {
                    links: links.iter().copied().collect(),
                    is_reply: command["message"] == "reply",
                    action: action(command)?,
                    after: duration(command, "after_ms")?,
                    selective_until: now + duration(command, "selective_ms")?.unwrap_or(0),
                };
                let random = Random::stream(command["seed"].as_u64().unwrap_or(0), 0);
                self.dependencies.exchanges.intercept(fault()?, order, since, random);
                json!({})
            }
            "intercepted" => self.describe_message(self.dependencies.exchanges.hit(fault()?)),
            _ => {
                let hit = self.end_interception(fault()?);
                self.describe_message(hit.as_ref())
            }
        })
    }

    fn names_of(&self, (client, server): Link) -> [&str; 2] {
        [&self.nodes[client].name, &self.nodes[server].name]
    }
    fn describe_hits(&self, fault: &str) -> Value {
        let hits = self.dependencies.faults.get(fault).into_iter().flat_map(|fault| &fault.hits);
        hits.map(|(link, hits)| (self.names_of(*link), hits))
            .map(|([from, to], hits)| json!([from, to, hits]))
            .collect()
    }
    fn describe_message(&self, hit: Option<&Hit>) -> Value {
        let Some(Hit { flow, bytes, at, ended, .. }) = hit else { return Value::Null };
        let ([client, server], after_ms) = (self.names_of(flow.link), ended.map(|end| (end - at) as f64 / 1e6));
        json!({"caller": client, "callee": server, "port": flow.port, "bytes": bytes, "after_ms": after_ms})
    }
}
