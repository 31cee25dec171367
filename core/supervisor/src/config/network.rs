//! The place of a node in the simulated network.
use super::{list, texts};
use serde_json::Value;
use std::collections::BTreeMap;

/// The network settings of one node. By default, a node reaches every node and resolves the names of all nodes.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Network {
    /// The node whose address, ports and loopback device this node shares.
    pub namespace_of: Option<String>,
    /// The networks that the node is on. A node without networks has only its loopback device.
    pub networks: Option<Vec<String>>,
    /// The host names that the node resolves, with the nodes to which each refers.
    pub names: Option<BTreeMap<String, Vec<String>>>,
    /// Additional lines of `/etc/hosts`, as pairs of a host name and an address.
    pub hosts: Vec<(String, String)>,
}

impl Network {
    pub(super) fn read(value: &Value) -> Result<Network, String> {
        let given = |field: &str| Some(&value[field]).filter(|value| !value.is_null());
        let names = |names: &Value| -> Result<_, String> {
            let hosts = names.as_object().ok_or("names: expected an object")?.keys();
            hosts.map(|host| Ok((host.clone(), texts(names, host)?))).collect()
        };
        let pair = |line: &Value| Some((line[0].as_str()?.to_string(), line[1].as_str()?.to_string()));
        let hosts = if given("hosts").is_some() { list(value, "hosts")? } else { &[] };
        Ok(Network {
            namespace_of: value["namespace_of"].as_str().map(String::from),
            networks: given("networks").map(|_| texts(value, "networks")).transpose()?,
            names: given("names").map(names).transpose()?,
            hosts: hosts.iter().map(pair).collect::<Option<_>>().ok_or("hosts: expected pairs of strings")?,
        })
    }
}
