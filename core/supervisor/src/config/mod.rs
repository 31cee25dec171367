//! Parsing and validation of the JSON configuration. The crate documentation describes its fields.
mod container;
mod file_system;
mod mounts;
mod network;
mod noise;

pub use container::{Container, DEFAULT_CAPABILITIES, RESOURCES};
pub use file_system::FileSystem;
pub use mounts::{Image, Memory, Mount, MountSource};
pub use network::{Forward, Network};
pub use noise::Noise;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The maximum number of configured nodes. The engine adds one more node, at index 0, for the process that launches all
/// programs (the zygote).
pub const NODES_MAX: usize = 1000;

#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    pub seed: u64,
    pub directory: String,
    pub nodes: Vec<Node>,
    /// The IP address and port on which the supervisor accepts control connections.
    pub control: (u32, u16),
    pub programs: Vec<Start>,
    pub until: Option<String>,
    pub limit_ns: u64,
    pub epoch_s: u64,
    pub latency_ns: (u64, u64),
    /// Whether latencies are exponentially distributed. The mean latency is then the midpoint of `latency_ns`.
    pub is_latency_exponential: bool,
    pub sync_ns: (u64, u64),
    pub file_system: FileSystem,
    /// The mean number of clock reads between stalls. A stall suspends a thread briefly. Zero disables stalls.
    pub stall_reads: u64,
    pub stall_ns: (u64, u64),
    pub noise: Noise,
    pub slack_ns: u64,
    pub call_ns: u64,
    pub compute_ns: u64,
    /// Whether to run programs in private namespaces on hosts that allow namespaces.
    pub namespaces: bool,
    /// Whether programs may complete some system calls without the supervisor.
    pub shortcuts: bool,
    /// Whether a Maelstrom program may read partial lines, or several lines at once, from its standard input.
    pub split_input: bool,
    /// Whether a fault may give a node another address.
    pub nodes_may_move: bool,
    /// Whether the owner of every new file is stored on the host, so that a later simulation can use the file.
    pub keep_owners: bool,
    /// Whether the report lists every path of the host on which the simulation may depend.
    pub lookups: bool,
    pub trace: Option<String>,
    pub messages: Option<String>,
    pub disk_log: Option<String>,
    pub output: Option<String>,
    /// The relative paths of further files whose lines belong in the output log.
    pub log_files: Vec<String>,
    /// The field `jar_times` in the report of the run which this one repeats.
    pub jar_times: BTreeMap<String, Option<i64>>,
    pub copy: Option<Snapshot>,
    pub cores: Option<Cores>,
}

/// A request to write core files of the processes of some nodes at a given virtual time.
#[derive(Debug, Clone, PartialEq)]
pub struct Cores {
    pub at_ns: u64,
    pub nodes: Vec<String>,
    pub directory: String,
}

/// A request to copy directories at a given virtual time. `folders` holds the source and destination paths.
#[derive(Debug, Clone, PartialEq)]
pub struct Snapshot {
    pub at_ns: u64,
    pub folders: Vec<(String, String)>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    pub name: String,
    pub address: u32,
    pub hostname: String,
    pub aliases: Vec<String>,
    pub network: Network,
    /// The published ports, which only the programs with `is_forwarded` see.
    pub forwards: Vec<Forward>,
    /// The directories that make up the node's disk, as the node sees them. Empty if the disk is not simulated.
    pub disk: Vec<String>,
    /// The directories that the disk log covers if the disk is not simulated.
    pub watched: Vec<String>,
    pub stalls: bool,
    /// Whether the node runs the harness and its clients. Such a node sees the host's files, and takes no virtual time.
    pub is_harness: bool,
    pub image: Option<Image>,
    pub mounts: Vec<Mount>,
    /// The directories that end with the run, besides the mounts in memory. If empty, no change is reported.
    pub own: Vec<String>,
    /// The Python bytecode that the node lacked in the run which this one repeats.
    pub absent_bytecode: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Start {
    pub at_ns: u64,
    pub program: Program,
}

/// A program as written in the configuration. The program's node is identified by name.
#[derive(Debug, Clone, PartialEq)]
pub struct Program {
    pub name: String,
    pub node: String,
    pub argv: Vec<String>,
    pub env: Vec<(String, String)>,
    pub directory: String,
    /// The path of the log file. If empty, output goes to the supervisor's own output.
    pub log: String,
    pub log_name: Option<String>,
    /// The user ID that the program sees.
    pub user: Option<u32>,
    pub group: Option<u32>,
    /// Whether standard input and output carry Maelstrom messages. If so, only standard error is logged.
    pub is_maelstrom: bool,
    /// Whether the program and its descendants see the `forwards` of their node.
    pub is_forwarded: bool,
}

impl Config {
    pub fn parse(text: &str) -> Result<Config, String> {
        let value: Value = serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))?;
        let directory = required_text(&value, "directory")?;
        let nodes = list(&value, "nodes")?.iter().map(Node::read).collect::<Result<Vec<_>, _>>()?;
        let start = |program: &Value| -> Result<Start, String> {
            Ok(Start { at_ns: nanoseconds(program, "at_ms", 0.0, 1e6)?, program: Program::read(program, &directory)? })
        };
        let programs = list(&value, "programs")?.iter().map(start).collect::<Result<Vec<_>, _>>()?;
        let stall = &value["stall"];
        let config = Config {
            seed: integer(&value["seed"]).ok_or("seed: expected a non-negative integer")?,
            control: endpoint(value["control"].as_str().unwrap_or("10.0.0.254:1"))?,
            until: value["until"].as_str().map(String::from),
            limit_ns: nanoseconds(&value, "limit_ms", 3_600_000.0, 1e6)?,
            epoch_s: integer(&value["epoch_s"]).unwrap_or(1_767_225_600),
            latency_ns: range(&value, "latency_us", (200.0, 2000.0), 1e3)?,
            is_latency_exponential: value["latency"] == "exponential",
            sync_ns: range(&value, "sync_us", (100.0, 1000.0), 1e3)?,
            file_system: FileSystem::read(&value["file_system"])?,
            stall_reads: integer(&stall["reads"]).unwrap_or(0),
            stall_ns: range(stall, "ms", (10.0, 40.0), 1e6)?,
            noise: Noise::read(&value["noise"])?,
            slack_ns: nanoseconds(&value, "slack_us", 1000.0, 1e3)?,
            call_ns: nanoseconds(&value, "call_ns", 1000.0, 1.0)?,
            compute_ns: nanoseconds(&value, "compute_ms", 1000.0, 1e6)?,
            namespaces: value["namespaces"] != false,
            shortcuts: value["shortcuts"] != false,
            split_input: value["split_input"] == true,
            nodes_may_move: value["nodes_may_move"] == true,
            keep_owners: value["keep_owners"] == true,
            lookups: value["lookups"] == true,
            trace: value["trace"].as_str().map(String::from),
            messages: value["messages"].as_str().map(String::from),
            disk_log: value["disk_log"].as_str().map(String::from),
            output: value["output"].as_str().map(String::from),
            log_files: texts(&value, "log_files")?,
            jar_times: serde_json::from_value::<Option<_>>(value["jar_times"].clone())
                .map_err(|error| format!("jar_times: {error}"))?
                .unwrap_or_default(),
            copy: Snapshot::read(&value["copy"])?,
            cores: value.get("cores").map(Cores::read).transpose()?,
            directory,
            nodes,
            programs,
        };
        config.check()?;
        Ok(config)
    }

    fn check(&self) -> Result<(), String> {
        if self.nodes.is_empty() || self.nodes.len() > NODES_MAX {
            return Err(format!("nodes: expected 1 to {NODES_MAX} nodes"));
        }
        for (i, node) in self.nodes.iter().enumerate() {
            let others = &self.nodes[..i];
            let owns = |node: &Node| node.network.namespace_of.is_none();
            let collides = |other: &Node| other.address == node.address && owns(other) && owns(node);
            if others.iter().any(|other| other.name == node.name || collides(other)) {
                return Err(format!("nodes: {} has the same name or address as another node", node.name));
            }
            if node.address == self.control.0 {
                return Err(format!("nodes: {} has the supervisor's address", node.name));
            }
        }
        for Start { program, .. } in &self.programs {
            if !self.nodes.iter().any(|node| node.name == program.node) {
                return Err(format!("programs: {} refers to unknown node {:?}", program.name, program.node));
            }
        }
        match &self.until {
            Some(name) if !self.programs.iter().any(|start| start.program.name == *name) => {
                Err(format!("until: unknown program {name:?}"))
            }
            _ => Ok(()),
        }
    }
}

impl Cores {
    fn read(value: &Value) -> Result<Cores, String> {
        let nodes = list(value, "nodes")?.iter().map(|node| node.as_str().map(String::from)).collect::<Option<_>>();
        Ok(Cores {
            at_ns: nanoseconds(value, "at_ms", 0.0, 1e6)?,
            nodes: nodes.ok_or("cores: nodes must be names")?,
            directory: required_text(value, "directory")?,
        })
    }
}

impl Snapshot {
    fn read(value: &Value) -> Result<Option<Snapshot>, String> {
        if value.is_null() {
            return Ok(None);
        }
        let pair = |folder: &Value| match folder.as_array().map(Vec::as_slice) {
            Some([from, to]) => Some((from.as_str()?.to_string(), to.as_str()?.to_string())),
            _ => None,
        };
        let folders = list(value, "folders")?.iter().map(pair).collect::<Option<Vec<_>>>();
        let folders = folders.ok_or("copy: folders must be pairs of paths")?;
        Ok(Some(Snapshot { at_ns: nanoseconds(value, "at_ms", 0.0, 1e6)?, folders }))
    }
}

impl Node {
    fn read(value: &Value) -> Result<Node, String> {
        let name = required_text(value, "name")?;
        let address = required_text(value, "address")?;
        let address: Ipv4Addr =
            address.parse().map_err(|_| format!("node {name}: invalid IPv4 address {address:?}"))?;
        if address.is_loopback() || address.is_unspecified() {
            return Err(format!("node {name}: {address} cannot be a node's address"));
        }
        let disk = match value["disk"].as_str() {
            Some(path) => vec![path.to_string()],
            None => texts(value, "disk")?,
        };
        if disk.iter().any(|path| !path.starts_with('/')) {
            return Err(format!("node {name}: disk must be an absolute path"));
        }
        let mounts = if value["mounts"].is_null() { &[] } else { list(value, "mounts")? };
        let forwards = if value["forwards"].is_null() { &[] } else { list(value, "forwards")? };
        Ok(Node {
            forwards: forwards.iter().map(Forward::read).collect::<Result<_, _>>()?,
            own: texts(value, "own")?,
            address: address.into(),
            hostname: value["hostname"].as_str().unwrap_or(&name).into(),
            aliases: texts(value, "aliases")?,
            network: Network::read(&value["network"])?,
            disk,
            watched: texts(value, "watched")?,
            stalls: value["stalls"] == true,
            is_harness: value["harness"] == true,
            absent_bytecode: texts(value, "absent_bytecode")?.into_iter().collect(),
            image: Image::read(&value["image"])?,
            mounts: mounts.iter().map(Mount::read).collect::<Result<_, _>>()?,
            name,
        })
    }
}

impl Program {
    /// Parses the JSON description of a program. `directory` is the program's default working directory, and also the
    /// default directory for the log file.
    pub fn read(value: &Value, directory: &str) -> Result<Program, String> {
        let name = required_text(value, "name")?;
        let word = |value: &Value| value.as_str().filter(|text| !text.contains('\0')).map(String::from);
        let argv: Option<Vec<String>> = list(value, "argv")?.iter().map(word).collect();
        let argv = argv.filter(|argv| !argv.is_empty());
        let Some(argv) = argv else {
            return Err(format!("program {name}: argv must be a non-empty array of strings"));
        };
        let env = match &value["env"] {
            Value::Null => vec![],
            Value::Object(members) => members
                .iter()
                .map(|(name, value)| Some((name.clone(), word(value)?)))
                .collect::<Option<Vec<_>>>()
                .ok_or_else(|| format!("program {name}: the values of env must be strings"))?,
            _ => return Err(format!("program {name}: env must be an object")),
        };
        let log = match value.as_object().and_then(|members| members.get("log")) {
            Some(path) => path.as_str().unwrap_or_default().to_string(),
            None => format!("{directory}/{name}.log"),
        };
        let directory = value["directory"].as_str().unwrap_or(directory).to_string();
        let id = |field: &str| match &value[field] {
            Value::Null => Ok(None),
            number => match integer(number).and_then(|number| number.try_into().ok()) {
                None => Err(format!("program {name}: {field} must be a numeric ID")),
                id => Ok(id),
            },
        };
        let (user, group) = (id("user")?, id("group")?);
        let (is_maelstrom, is_forwarded) = (value["talks"] == true, value["forwarded"] == true);
        let (node, log_name) = (required_text(value, "node")?, value["log_name"].as_str().map(String::from));
        Ok(Program { node, name, argv, env, directory, log, log_name, user, group, is_maelstrom, is_forwarded })
    }
}

fn integer(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_f64().filter(|n| *n >= 0.0 && n.fract() == 0.0).map(|n| n as u64))
}

fn required_text(value: &Value, name: &str) -> Result<String, String> {
    let text = value[name].as_str().filter(|text| !text.is_empty() && !text.contains('\0'));
    text.map(String::from).ok_or_else(|| format!("{name}: expected a non-empty string"))
}

fn texts(value: &Value, name: &str) -> Result<Vec<String>, String> {
    let items = if value[name].is_null() { &[] } else { list(value, name)? };
    let texts: Option<Vec<String>> = items.iter().map(|item| item.as_str().map(String::from)).collect();
    texts.ok_or_else(|| format!("{name}: expected an array of strings"))
}

fn list<'a>(value: &'a Value, name: &str) -> Result<&'a [Value], String> {
    value[name].as_array().map(Vec::as_slice).ok_or_else(|| format!("{name}: expected an array"))
}

/// Reads the duration in field `name` and converts it to nanoseconds. `unit` is the number of nanoseconds in the
/// field's unit. The maximum duration is about a century.
fn nanoseconds(value: &Value, name: &str, default: f64, unit: f64) -> Result<u64, String> {
    let number = match &value[name] {
        Value::Null => Some(default),
        given => given.as_f64(),
    };
    let valid = number.map(|number| number * unit).filter(|ns| (0.0..3.2e18).contains(ns));
    valid.map(|ns| ns as u64).ok_or_else(|| format!("{name}: expected a non-negative duration of at most 100 years"))
}

fn range(value: &Value, name: &str, default: (f64, f64), unit: f64) -> Result<(u64, u64), String> {
    let numbers = match &value[name] {
        Value::Null => Some(default),
        Value::Array(ends) if ends.len() == 2 => ends[0].as_f64().zip(ends[1].as_f64()),
        _ => None,
    };
    let valid = numbers.filter(|(low, high)| 0.0 <= *low && low <= high && high * unit < 3.2e18);
    let (low, high) = valid.ok_or_else(|| format!("{name}: expected a range [min, max] of non-negative numbers"))?;
    Ok(((low * unit) as u64, (high * unit) as u64))
}

fn endpoint(text: &str) -> Result<(u32, u16), String> {
    let parts = text.split_once(':').and_then(|(ip, port)| Some((ip.parse::<Ipv4Addr>().ok()?, port.parse().ok()?)));
    parts.map(|(ip, port)| (ip.into(), port)).ok_or_else(|| format!("control: expected ADDRESS:PORT, found {text:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALLEST: &str = r#"{"seed": 1, "directory": "/d", "nodes": [{"name": "n1", "address": "10.0.0.1"}],
        "programs": [{"name": "p", "node": "n1", "argv": ["/bin/true"]}]}"#;

    #[test]
    fn optional_fields_have_defaults() {
        let config = Config::parse(SMALLEST).expect("the configuration should be valid");
        assert_eq!(config.programs[0].program.log, "/d/p.log");
        assert_eq!(config.latency_ns, (200_000, 2_000_000));
    }

    #[test]
    fn errors_name_the_invalid_field() {
        for (from, to, part) in [
            ("\"seed\": 1", "\"seed\": -1", "seed"),
            ("10.0.0.1", "127.0.0.1", "cannot be"),
            ("10.0.0.1", "10.0.0.254", "supervisor's"),
            ("\"/bin/true\"", "", "non-empty"),
            ("\"name\": \"p\"", "\"name\": \"p\", \"user\": \"root\"", "user"),
            ("\"node\": \"n1\"", "\"node\": \"n2\"", "unknown node"),
            ("\"seed\": 1,", "\"seed\": 1", "at line 1 column 12"),
            ("\"seed\": 1", "\"seed\": 1, \"until\": \"q\"", "until"),
            ("\"seed\": 1", "\"seed\": 1, \"latency_us\": [2, 1]", "latency_us"),
            ("\"seed\": 1", "\"seed\": 1, \"noise\": {\"splits\": -1}", "splits"),
            ("\"seed\": 1", "\"seed\": 1, \"copy\": {\"folders\": [\"/a\"]}", "pairs of paths"),
        ] {
            let error = Config::parse(&SMALLEST.replace(from, to)).expect_err(to);
            assert!(error.contains(part), "{error}");
        }
    }
}
