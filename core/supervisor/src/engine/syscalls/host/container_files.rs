//! The files in `/sys` and `/proc` through which programs learn about their container: its control group and mounts.
use super::machine::MEMORY;
use crate::config::{Container, MountSource, Node};
use crate::engine::Engine;
use crate::engine::zygote::view::{GENERATED, memory_mounts};

const CONTROL_GROUP: [(&str, &str); 18] = [
    ("cgroup.controllers", "cpuset cpu io memory pids"),
    ("cgroup.subtree_control", ""),
    ("cgroup.type", "domain"),
    ("cpu.max", "max 100000"),
    ("cpu.weight", "100"),
    ("cpu.stat", "usage_usec 0\nuser_usec 0\nsystem_usec 0\nnr_periods 0\nnr_throttled 0\nthrottled_usec 0"),
    ("cpuset.cpus", ""),
    ("cpuset.cpus.effective", "0"),
    ("cpuset.mems", ""),
    ("cpuset.mems.effective", "0"),
    ("memory.current", "16777216"),
    ("memory.low", "0"),
    ("memory.high", "max"),
    ("memory.stat", "anon 16777216\nfile 0\nshmem 0\ninactive_anon 0\nactive_anon 0\ninactive_file 0\nactive_file 0"),
    ("memory.swap.current", "0"),
    ("memory.swap.max", "max"),
    ("pids.current", "1"),
    ("pids.max", "max"),
];

/// Returns the path and the contents of each file that only a container has.
pub fn container_files(node: &Node, container: &Container) -> Vec<(String, String)> {
    let limit = container.memory_limit.map_or("max".into(), |limit| limit.to_string());
    let group = CONTROL_GROUP.into_iter().chain([("memory.max", limit.as_str())]);
    let group = group.map(|(name, text)| (format!("/sys/fs/cgroup/{name}"), format!("{text}\n")));
    let [a, b, c, d] = node.address.to_be_bytes();
    let others = [
        ("/sys/class/net/eth0/address", format!("02:00:{a:02x}:{b:02x}:{c:02x}:{d:02x}\n")),
        ("/sys/class/net/lo/address", "00:00:00:00:00:00\n".into()),
        ("/.dockerenv", String::new()),
    ];
    group.chain(others.map(|(path, text)| (path.into(), text))).collect()
}

impl Engine {
    /// Returns a node's `/proc/mounts`, or its `/proc/PID/mountinfo` if `is_detailed` is true.
    pub(super) fn mount_table(&self, node: usize, is_detailed: bool) -> String {
        match self.container(node) {
            Some(container) => mount_table(&self.config.nodes[node - 1], container, is_detailed),
            None if is_detailed => "1 1 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 0:1 / /proc rw - proc proc rw\n".into(),
            None => "/dev/sda1 / ext4 rw 0 0\nproc /proc proc rw 0 0\n".into(),
        }
    }
}

fn mount_table(node: &Node, container: &Container, is_detailed: bool) -> String {
    let access = |is_read_only: bool| if is_read_only { "ro" } else { "rw" };
    let mut mounts = vec![
        ("/".to_string(), "ext4", access(container.is_read_only), None),
        ("/proc".into(), "proc", "rw", None),
        ("/dev".into(), "tmpfs", "rw", None),
        ("/sys".into(), "sysfs", "ro", None),
        ("/sys/fs/cgroup".into(), "cgroup2", "ro", None),
    ];
    mounts.extend(memory_mounts(node).map(|(at, memory)| (at, "tmpfs", "rw", Some(memory.size.unwrap_or(MEMORY / 2)))));
    mounts.extend(node.mounts.iter().filter_map(|mount| match mount.source {
        MountSource::Host { is_read_only, .. } => Some((mount.at.clone(), "ext4", access(is_read_only), None)),
        _ => None,
    }));
    mounts.extend(GENERATED.map(|path| (path.into(), "ext4", "rw", None)));
    let line = |(i, (at, kind, access, size)): (usize, (String, &str, &str, Option<u64>))| {
        let escaped = |letter: char| match letter {
            ' ' | '\t' | '\n' | '\\' => format!("\\{:03o}", letter as u8),
            _ => letter.into(),
        };
        let at: String = at.chars().map(escaped).collect();
        let size = size.map_or(String::new(), |size| format!(",size={}k", size >> 10));
        let (source, device) = if kind == "ext4" { ("/dev/sda1", "8:1".into()) } else { (kind, format!("0:{i}")) };
        match is_detailed {
            true => format!("{} 1 {device} / {at} {access} - {kind} {source} rw{size}\n", i + 1),
            false => format!("{source} {at} {kind} {access}{size} 0 0\n"),
        }
    };
    mounts.into_iter().enumerate().map(line).collect()
}
