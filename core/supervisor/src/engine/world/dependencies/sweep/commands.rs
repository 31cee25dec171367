//! The control commands of the sweep. The crate documentation describes them.
use crate::engine::world::World;
use serde_json::{Value, json};

impl World {
    pub fn sweep_command(&mut self, command: &Value) -> Result<Value, String> {
        let list = |field: &str| command[field].as_array().into_iter().flatten();
        match command["do"].as_str().unwrap_or_default() {
            "sweep-describe" => {
                for (node, role) in command["roles"].as_object().into_iter().flatten() {
                    let node = self.node_named(node)?;
                    self.dependencies.sweep.roles.insert(node, role.as_str().unwrap_or_default().into());
                }
                let secrets = list("secrets").filter_map(Value::as_str).filter(|secret| !secret.is_empty());
                self.dependencies.sweep.secrets = secrets.map(|secret| secret.as_bytes().to_vec()).collect();
            }
            "sweep-arm" => {
                let orders = list("orders").map(|order| self.read_order(order)).collect::<Result<Vec<_>, _>>()?;
                self.dependencies.sweep.orders.extend(orders);
            }
            "sweep-disarm" => {
                let is_named = |order: &str| list("names").any(|name| name == order);
                self.dependencies.sweep.orders.retain(|order| !is_named(&order.name));
                self.dependencies.sweep.waiting.retain(|choice| !is_named(&choice.order));
            }
            "sweep-hits" => {
                return Ok(self
                    .dependencies
                    .sweep
                    .hits
                    .iter()
                    .map(|(key, hit)| self.describe_hit(*key, hit))
                    .collect());
            }
            _ => return Ok(self.release_hit(command["key"].as_u64().ok_or("key: expected an integer")?)),
        }
        Ok(json!({}))
    }

    /// Returns the field `request_kinds` of the report.
    pub fn report_request_kinds(&self) -> Value {
        self.dependencies.sweep.kinds.report()
    }

    /// Returns whether a hit has begun or ended since the last call, and the threads whose stall has ended.
    pub fn take_sweep_news(&mut self) -> (bool, Vec<i32>) {
        let sweep = &mut self.dependencies.sweep;
        (std::mem::take(&mut sweep.has_news), std::mem::take(&mut sweep.resumed))
    }
}
