//! The settings of a node that runs an image. They correspond to the options of a container engine.
use super::{integer, list};
use serde_json::Value;

/// The capabilities that Docker grants by default, as a bit mask.
pub const DEFAULT_CAPABILITIES: u64 = 0xa804_25fb;
/// The number of resources that Linux limits.
pub const RESOURCES: usize = 16;

#[derive(Debug, Clone, PartialEq)]
pub struct Container {
    /// Whether a small init process is PID 1. Otherwise the node's first program is.
    pub has_init: bool,
    /// Whether only the mounts are writable.
    pub is_read_only: bool,
    /// Whether the files of the image have recorded owners. Otherwise each process sees itself as the owner.
    pub has_owners: bool,
    /// The bounding set of capabilities.
    pub capabilities: u64,
    pub no_new_privileges: bool,
    /// The supplementary groups of all programs.
    pub groups: Vec<u32>,
    /// The resources whose limits differ from the defaults, each with its soft and its hard limit.
    pub limits: Vec<(usize, [u64; 2])>,
    /// The capacity of `/dev/shm`, in bytes.
    pub shm_size: u64,
    /// The memory limit that the files of the control group report. It is not enforced.
    pub memory_limit: Option<u64>,
}

impl Container {
    pub(super) fn read(value: &Value) -> Result<Container, String> {
        let items = |name| if value[name].is_null() { Ok(&[][..]) } else { list(value, name) };
        let group = |group: &Value| integer(group)?.try_into().ok();
        let limit = |limit: &Value| {
            let amount = |place: usize| if limit[place] == -1 { Some(u64::MAX) } else { integer(&limit[place]) };
            let resource = integer(&limit[0]).filter(|resource| *resource < RESOURCES as u64)?;
            Some((resource as usize, [amount(1)?, amount(2)?]))
        };
        Ok(Container {
            has_init: value["init"] == true,
            is_read_only: value["read_only"] == true,
            has_owners: value["owners"] == true,
            capabilities: integer(&value["capabilities"]).unwrap_or(DEFAULT_CAPABILITIES),
            no_new_privileges: value["no_new_privileges"] == true,
            groups: items("groups")?.iter().map(group).collect::<Option<_>>().ok_or("groups: expected numeric IDs")?,
            limits: (items("limits")?.iter().map(limit).collect::<Option<_>>())
                .ok_or("limits: expected triples of a resource number, a soft limit and a hard limit")?,
            shm_size: integer(&value["shm_size"]).unwrap_or(64 << 20),
            memory_limit: integer(&value["memory_limit"]),
        })
    }
}
