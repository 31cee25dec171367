//! A supervisor that runs unmodified programs deterministically: on virtual time, with a simulated network, and with
//! disks that lose unsynced data. It requires Linux 5.19 on x86-64 or arm64, but not root, containers or performance
//! counters.
//!
//! # Design
//!
//! A seccomp filter forwards about a hundred system calls to the supervisor, and the kernel blocks the calling thread
//! until the supervisor replies. The kernel executes all other calls directly. Exactly one thread of the simulation
//! runs at a time, in an order that the supervisor chooses. The clock is a value in shared memory. When every thread is
//! blocked, the clock jumps to the next event. The `engine` module documents the details.
//!
//! The harness runs inside the simulation, as a program on its own node. Client libraries therefore work unchanged, and
//! no traffic can leave the simulation.
//!
//! # Configuration
//!
//! [`supervise`] takes a JSON object. The first four fields are required.
//!
//! | Field | Description |
//! | --- | --- |
//! | `seed` | The integer from which all randomness is derived. |
//! | `directory` | The default working directory of programs, and the default location of their logs. |
//! | `nodes` | The nodes; see below. |
//! | `dependencies` | For each `caller` and `callee`: the number of `calls`, the `timeouts_ms` of waits for one reply, the number of such waits that were `unbounded`, the `loop_timeouts_ms` of event loops, the times after which the caller closed a stalled connection (`gave_up_ms`), and `longest_ms`. Durations are listed as `[ms, count]`. |
//! | `disks` | `{"n1": {"syncs": 12, "renames": 1, "changes": 40}}`. `changes` counts the crash points that the node has passed while it served. |
//! | `programs` | `[{"name": "n1.etcd", "node": "n1", "argv": ["etcd", ...], "env": {"PATH": "/bin"}, "directory": "/x", "log": "/x/log", "at_ms": 0}, ...]`. A bare `argv[0]` is looked up in the program's `PATH`, and a missing `directory` is created. `log` is a path on the host; if it is `null`, the program writes to the supervisor's own output. `"talks": true` marks a Maelstrom program (see below). `user` and `group` are the IDs that the program sees. Default: 1000. |
//! | `until` | The name of the program whose exit ends the simulation. |
//! | `limit_ms` | The maximum virtual time. Default: one hour. |
//! | `control` | The address on which the supervisor accepts commands. Default: `"10.0.0.254:1"`. |
//! | `latency_us`, `sync_us` | The ranges of the network latency and of the duration of a sync. Defaults: `[200, 2000]` and `[100, 1000]`. |
//! | `file_system` | The file system whose rules a power loss follows: `"ext4"` (the default) or `"unordered"`. |
//! | `latency` | If `"exponential"`, latency is exponentially distributed, with the midpoint of `latency_us` as its mean. |
//! | `stall` | `{"reads": 300, "ms": [10, 40]}`: the mean number of clock reads between stalls, and the range of their duration. Default: no stalls. Many bugs appear only when a thread stalls at the wrong moment. |
//! | `noise` | `{"stalls": true, "splits": 20, "stagger_held": true}`: whether threads stall at system calls and atomic instructions, whether TCP splits and joins writes, and whether held segments arrive at random times. A number allows only that many stalls or splits. The command `begin-noise` starts them. Default: none. |
//! | `slack_us`, `call_ns` | The timer slack that is added to sleeps, and the virtual duration of a system call. Default: 1000 each. |
//! | `compute_ms` | Limits the CPU time that a thread may use without a system call. The first preemption comes after `10 * compute_ms`, and makes the run nondeterministic. From then on, the limit is `compute_ms / 20` while other threads are runnable. A thread that is found spinning is preempted sooner, and deterministically. Default: 1000. |
//! | `epoch_s` | The initial wall-clock time. Default: 2026-01-01. |
//! | `namespaces` | If `false`, namespaces are not used even where they are available. |
//! | `shortcuts` | If `false`, Go programs do not skip the reads and polls that would find no data. This affects only performance, except that shortcuts send consecutive output lines together. |
//! | `split_input` | If `true`, a read of a Maelstrom program's standard input may return part of a line or several lines. |
//! | `nodes_may_move` | If `true`, all nodes resolve each other's names through the name server, whose records then expire after 5 s. |
//! | `keep_owners` | If `true`, the owners of the files that containers create outlive the simulation. |
//! | `lookups` | If `true`, the report has the field `lookups`. The history is the same. |
//! | `trace` | The path of a file in which every emulated system call is logged. |
//! | `disk_log` | The path of a log of the nodes' calls on their files, with the written bytes. `engine/disk/call_log.rs` specifies it. |
//! | `jar_times` | The field of that name in the report of the run which this one repeats. |
//! | `messages` | The path of a JSON Lines log of the messages between nodes. Sending logs `{"number", "ns", "from", "to", "source", "target", "kind", "fate", "end", "data"}`, where `data` is Latin-1, `kind` is `open`, `accept`, `refuse`, `data`, `reset` or `datagram`, and `fate` is `sent`, `dropped`, `rejected`, or `forged` by a fault. Delivery logs `{"number", "ns", "fate"}`, where `fate` is `arrived`, or `refused` if the socket is closed. Dropped TCP data is delivered after the link heals. |
//! | `output`, `log_files` | The path of a log of the nodes' output, with the time of each line; see `engine::world::output_log`. It covers the programs that have a `log_name`, and their writes to files whose paths end with one of `log_files`. |
//! | `copy` | `{"at_ms": 12500, "folders": [["n1", "/to"], ...]}`: copies directories at the given virtual time. Source paths may be relative to `directory`. |
//! | `cores` | `{"at_ms": 12500, "nodes": ["n1"], "directory": "/to"}`: writes a core file of each process of these nodes just after the given virtual time, lists the files in `cores.jsonl`, and kills the processes. |
//!
//! Each node is an object with these fields, of which the first two are required.
//!
//! | Field | Description |
//! | --- | --- |
//! | `name`, `address` | The node's name and IPv4 address. |
//! | `hostname`, `aliases` | The node's host name, and its other names. |
//! | `network` | `{"networks": ["back"], "names": {"db": ["db-1", "db-2"]}, "hosts": [["name", "10.9.9.9"]], "namespace_of": "n2"}`: the node's networks, the names that it resolves, more lines for its `/etc/hosts`, and the node whose address and ports it shares. By default, a node reaches and resolves every node. |
//! | `forwards` | `[{"address": "127.0.0.1", "first": 15432, "last": 15433, "node": "db", "target": 5432}]`: the published TCP ports, which programs with `"forwarded": true` reach on the loopback device unless the node itself listens there. Without `address`, all loopback addresses have the ports. |
//! | `own` | The directories, as the node sees them, in which changes end with the run. If any is given, the report lists changes outside them and outside the mounts in memory. |
//! | `disk` | The directories that lose unsynced data at a power loss, as the node sees them. |
//! | `watched` | For a node without a `disk`, the directories that `disk_log` covers. |
//! | `absent_bytecode` | The node's entry in the field of that name in an earlier report. These paths stay hidden from the node. |
//! | `stalls` | Whether the node's threads are occasionally suspended. |
//! | `harness` | If `true`, the node's programs take no virtual time, are excluded from the report's `hash`, and keep the supervisor's user and files. |
//! | `image` | `{"layers": ["/a", ...], "upper": "/b", "work": "/c"}`: the root file system, as an overlay of host directories. By default the root holds the host's directories. A node with an image is a container, whose first program is PID 1. The object also takes `init`, `read_only`, `owners`, `capabilities`, `no_new_privileges`, `groups`, `limits` (`[[resource, soft, hard], ...]`), `shm_size` and `memory_limit`; see [`config::Container`]. |
//! | `mounts` | `[{"at": "/data", "from": "/host/path", "read_only": false}, ...]`, applied in order. Without `from`, the mount is an empty directory in memory, with an optional `size`, `mode` and `owner` (`[user, group]`). `"merge": true` overlays the files of `from`, read-only, on the files at the path `at`. `{"at": "/a", "link": "/b"}` is a symbolic link, and `{"at": "/a", "directory": true}` a directory. A power loss empties `/dev/shm` and a `/run` in memory, and creates their links and directories again. |
//!
//! Every node except the harness's node has its own PID, mount and IPC namespaces. Where namespaces are unavailable,
//! `image` and `mounts` are errors, and the report says under `chance` that nodes share the host's namespaces.
//!
//! If the harness listens on 127.0.0.253:80, the commands of every node reach it there. No fault affects such a
//! connection, and it counts as no request.
//!
//! # Commands
//!
//! A simulated program connects to `control` over TCP and sends one JSON object per line. Each reply is one line, either
//! `{"ok": ...}` or `{"error": "reason"}`. Network faults never affect this connection. Faults have names, may overlap,
//! and stay active until `mend` or `repair` removes them.
//!
//! | Command | Effect and reply |
//! | --- | --- |
//! | `{"do": "now"}` | Returns `{"ns", "hash"}`: the elapsed virtual time and the hash of all calls so far. |
//! | `{"do": "state"}` | Returns `{"n1": "running", "n2": "paused", "n3": "stopped"}`. |
//! | `{"do": "programs"}` | Returns the report's `programs` field, with `cpu_s` set to null. |
//! | `{"do": "watch"}` | Makes this connection receive a line whenever a program starts or exits, or writes an SDK message; see `engine::changes`. |
//! | `{"do": "sdk"}` | Returns `[["n1", "server.1.jsonl"]]`: the SDK files that were written since the last such command. |
//! | `{"do": "start", ...}` | Starts a program, specified as in the configuration. If the command has only a `name`, restarts that program. |
//! | `{"do": "kill", "node": "n1"}` | Kills the node's processes and returns `{"killed": 3}`. With `"name": "n1.etcd"` in place of `node`, kills only that program's main process. With a `serial`, kills only that child of the node. |
//! | `{"do": "children", "node": "n1"}` | Lists the processes that the node's programs have started, each with `serial`, the `parent`'s serial, `pid`, `argv`, `has_executed`, `last_turn_ns`, `is_handler` and the parent's `longest_job_ns`. The report's field `with_workers` lists the nodes that have kept such processes. |
//! | `{"do": "callers", "node": "n1"}` | Returns `by_name`, the nodes whose programs have asked the name server for this one, and `by_address`, those that have connected to it without asking. |
//! | `{"do": "move", "node": "n1", "address": "10.0.0.9"}` | Gives a stopped node another address, and returns it. The harness and commands can still connect to the former one. |
//! | `{"do": "hold-arm", "node": "n1", "seed": 7}` | Holds the next thread that makes a file call of a recovery; see `engine::recovery_calls`. Returns `false` if the node has such an order. `hold-hit` returns `{"call", "file", "pid"}` or null, and `hold-release` also ends the order. |
//! | `{"do": "signal", "node": "n1", "number": 15, "main_only": false}` | Signals the processes of the node's programs, or only their main processes. Returns `{"signalled": 3}`. |
//! | `{"do": "reap", "name": "command:1", "kill": false}` | If the program has exited, returns `{"status": 0}` and forgets the program. Otherwise returns `{"status": null}`. With `kill`, kills the program first. Programs named `command:...` do not count in `state`. |
//! | `{"do": "pause", "node": "n1"}`, `resume` | Suspends or resumes the node's threads. |
//! | `{"do": "cut", "fault": "f1", "links": [["n1", "n2"]], "reject": false}` | Drops all traffic from n1 to n2. With `reject`, the sender receives an error. |
//! | `{"do": "shape", "fault": "f2", "links": [["n1", "n2"]], "delay_ms": 9, "jitter_ms": 3, "loss": 0.1, "duplicate": 0.1, "reorder": 0.1, "rate_kbit": 100}` | Degrades the links. Every numeric parameter is optional. |
//! | `{"do": "distance", "links": [["n1", "n2"]], "delay_ms": 60}` | Sets the mean latency of the links for the rest of the run. Faults add to it. |
//! | `{"do": "mend", "fault": "f1"}` | Removes a network fault. Returns `{"links": [["n1", "n2", 12]]}`, the number of affected messages per link. |
//! | `{"do": "dependencies", "recent_ms": 5000, "idle": true}` | Returns the pairs of a caller and a callee whose TCP connections have recently carried data or, with `idle`, are open. |
//! | `{"do": "disrupt", "fault": "f5", "links": [["api", "db"]], "kind": "delay", "delay_ms": 500}`, `restore` | Injects or removes a fault on the connections from each caller to its callee: `delay` (with `jitter_ms`), `loss` (with `loss`), `rate` (with `rate_kbit`), `slice` and `truncate` (with `size` and `delay_ms`), `limit` (with `size`), `slow-close`, `abort` and `discard` (with `delay_ms`), `stall`, `cut`, `reset`, `refuse`, `vanish`, `vanish-caller`, `dns` or `dns-timeout`. `direction` limits the first nine to `requests` or `replies`. Returns `[["api", "db", 12]]`, the number of affected packets, connections or lookups so far. |
//! | `{"do": "intercept", "fault": "f6", "links": [["api", "db"]], "message": "reply", "action": "lose", "after_ms": 20, "seed": 7, "recent_ms": 5000, "selective_ms": 1000}` | Waits for one `request` or `reply`. `delay` and `lose` hold it back, and `after_ms` later deliver it or reset the connection. `pause-caller` and `pause-callee` pause a node `after_ms` later. For `selective_ms`, only a message that resembles a random recent one qualifies. |
//! | `{"do": "requests"}` | Counts the requests that commands, and the client programs of the harness, have sent to other nodes. Returns `[node, age_ns, sent, served]` for each tenth of a second that has any. With `"reach": true`, returns `unconnected` (`[node, age_ns, count]` of failed connections), `servers`, `datagram_senders` and `contacts` (`[node, count]` of datagrams, and of connections within a node or to Unix sockets). |
//! | `{"do": "intercepted", "fault": "f6"}`, `release` | Returns `{"caller", "callee", "port", "bytes", "after_ms"}`, or null if no message was hit. `after_ms` is null until the action has ended. `release` also removes the fault, and ends a `delay` or `lose`. |
//! | `{"do": "sweep-describe", "roles": {"api-1": "api"}, "secrets": ["..."]}` | Sets the roles by which the kinds of request are grouped, and the texts that their names must not contain. |
//! | `{"do": "sweep-arm", "orders": [{"name": "o1", "links": [["api-1", "db"]], "behaviours": {"lose-reply": [20]}}]}` | Places orders to disturb requests. Each behaviour lists its possible durations in milliseconds; without one, a hit lasts until its release. `request` (the name of a kind), `containing`, `from_ns` and `until_ns` select requests. Only the nodes in `exposed` are stalled, or paused so that the harness can kill, stop or isolate them. `abandoned_ms` extends the hold of a request whose caller has given up. An order ends with its first hit, unless it has `interval_ms`; it then also takes `seed`, `tried`, `eager`, `rare`, `then`, `first` and `only`. See `engine::world::dependencies::sweep`. |
//! | `{"do": "sweep-disarm", "names": ["o1"]}` | Removes orders. Their hits remain. |
//! | `{"do": "sweep-hits"}` | Lists the hits that were not released. `held_ms` is null until a hit has ended. |
//! | `{"do": "sweep-release", "key": 1}` | Ends a hit, forgets it, and returns it. A node that the hit has paused stays paused. |
//! | `{"do": "clock", "node": "n1", "offset_ms": 200.5}` | Sets the wall-clock offset and returns `{"offset_ms": 200.5}`. `"drift_ppm": 1000` makes the clock drift from its current value until the next offset, and with `"monotonic": true` also the monotonic clock and all timers. With neither field, only reads the offset. |
//! | `{"do": "trigger-arm", "roles": {"n1": "db"}, "orders": [{"name": "o1", "group": "kill", "nodes": ["n1"], "point": "any"}]}` | Places orders to hold a node at a crash `point`, or after it has logged the text `log`, between `from_ns` and `until_ns`. Hits are numbered from `first`. An order ends with its first hit, unless it has `interval_ns`; it then also takes `seed`, `tried`, `then` and `only`. `outcomes` may be `power-loss` or `failed-call`, and `outcome` selects one of a power loss. Like most `trigger-` commands, returns the hits that were not released; `trigger-hits` does nothing else. See `engine::triggers`. |
//! | `{"do": "trigger-first-points", "node": "n1", "role": "db", "group": "kill", "outcomes": ""}` | Returns each point and outcome of the node's first start, and adds them to the report. |
//! | `{"do": "trigger-first-start", "node": "n1"}` | Deletes the temporary files of a stopped node, and what a container has added to its root. The next start counts as its first. `trigger-starting` returns whether a node is still starting. |
//! | `{"do": "trigger-renew", "names": ["o1"]}` | Allows each order two more hits. `trigger-disarm` removes the orders instead. |
//! | `{"do": "trigger-resume", "key": 1, "is_alone": true}` | Ends the hold of a hit. With `is_alone`, a node that was stopped may be hit again as it recovers. `trigger-release` also forgets the hit. |
//! | `{"do": "power", "node": "n1", "loses": "some"}` | Cuts power until the next program starts on the node. The disk loses `some` or `all` of its unsynced changes. In the reply, `bytes` and `names` count what was lost, and `kept_bytes` and `kept_names` count what survived. The reply also has the fields `file_system`, `torn_pages`, `reordered`, `reverted` and `files`. If the power loss had to spare a file that may have unsynced changes, `unreached` names it. |
//! | `{"do": "replaced", "path": "/host/volume"}` | Reports that the harness has replaced the files in a directory, whose owners and times are then read again. |
//! | `{"do": "aim", "fault": "f4", "node": "n1", "at": "during-sync", "selective_ms": 0, "sync_delay_ms": 0}` | Pauses the node when it reaches the event. Returns `false` if another fault is already aimed at the node. |
//! | `{"do": "hits", "fault": "f4"}`, `disarm` | Returns the file at which each node was paused. `disarm` also removes the fault, but leaves the nodes paused. |
//! | `{"do": "impair", "fault": "f3", "node": "n1", "kind": "slow", "delay_ms": 200}` | Injects a disk fault: `full`, `filling`, `read-only`, `hang`, `slow`, `failed-call`, or `error` with `"error": "EIO"`. A disk can have one fault at a time. |
//! | `{"do": "repair", "fault": "f3"}` | Removes a disk fault. Returns `{"hits": 3}`, the number of affected calls. |
//! | `{"do": "syncs"}` | Returns the `count` of syncs since the previous such command, for each process and `file`, with its `node` and the `ports` that the process serves. The first such command begins the counting. |
//! | `{"do": "capacity", "nodes": {"db": 50}}` | Sets the number of requests that each node answers in a second; null removes the limit. Returns the nanoseconds for which each has been busy. From then on, replies are counted. The optional `rejections` maps nodes to lists of texts that mark a reply as a rejection. See `engine::capacity`. |
//! | `{"do": "traffic"}` | Returns `dependencies`, each with a `caller`, a `callee` and its `sent`, `answered`, `late` and `rejected` requests, and the `busy_ns` of each node with a capacity. All are objects whose keys are seconds since the wall-clock time `origin_ns`. `assumed` names the assumptions behind each node's prices. |
//! | `{"do": "reseed", "seed": 7}` | Derives all later random choices from this seed. |
//! | `{"do": "begin-noise", "seed": 7}` | Starts the configured `noise`, and derives it from this seed. |
//! | `{"do": "noise"}` | Returns the `count` of the `stalls` and of the `splits` so far. If a count has reached its limit, `last` describes that event. |
//! | `{"do": "take part"}` | Switches this connection from commands to Maelstrom messages (see below). |
//! | `{"do": "lines"}` | Returns `{"sent": 12, "direct": 9, "leader": "n1", "unfinished": {"n1": "{..."}}`. `sent` counts the Maelstrom messages that involve no client, and `direct` counts the messages between nodes. `leader` is the likely leader, and `unfinished` holds unterminated output lines. |
//! | `{"do": "stop"}` | Ends the simulation. |
//!
//! # Maelstrom programs
//!
//! A Maelstrom program writes one JSON message per line to standard output, such as
//! `{"src": "n1", "dest": "n2", "body": ...}`. The supervisor assigns the message an `id` and delivers it to the
//! standard input of the program on n2. Like datagrams, messages can be delayed, lost or reordered.
//!
//! The harness exchanges messages over the control connection that sent the `take part` command. Every output line that
//! is not a message to a node goes to that connection, prefixed with the sending node's name and a space. The harness
//! sends the messages of clients and services. Client names start with `c`, and client messages have no latency. Until
//! a program has written its first line, the program receives messages only from the harness.
//!
//! # Report
//!
//! | Field | Description |
//! | --- | --- |
//! | `ended` | `until`, `limit`, `stop`, `deadlock` (every thread is blocked forever), `interrupted`, or `stuck` (with the reason in `why`). |
//! | `status` | The exit code of the `until` program, or 128 plus the signal that killed it. |
//! | `hash` | A hash of every emulated call of the nodes, and of all bytes that they received. Runs with equal hashes behaved identically. |
//! | `virtual_ns`, `wall_ns`, `supervisor_s` | The elapsed virtual time, the elapsed real time, and the supervisor's CPU time. |
//! | `cpu_s` | `{"n1": 1.5}`: the CPU time of all processes that have run on each node. |
//! | `calls`, `shortcuts`, `clock_reads`, `messages`, `bytes` | Counts of emulated calls, skipped calls, clock reads, and network messages and bytes. |
//! | `activity` | The number of the nodes' calls in each tenth of a virtual second, for the first five minutes. |
//! | `refused` | Counts of the calls that failed as if the kernel did not implement them. Programs generally handle such failures. |
//! | `refusals` | `[{"program", "feature", "refused_ns", "kind", "reaction"}]`: the first refusal of each feature to each program, without those that libraries try routinely. `kind` is `ordinary`, `network` or `local`. `reaction` is `none`, `output` or `exit`. |
//! | `deaths` | `[{"node", "command", "feature", "refused_ns", "is_fatal"}]`: the first processes that failed just after the refusal of each feature, whose wall-clock time is `refused_ns`. A death is fatal if it was a crash, or ended a program or a command. |
//! | `unsupported` | Counts of the operations that are not emulated and returned a wrong result. Any entry invalidates the run. |
//! | `chance` | Counts of the events that may make the run nondeterministic. |
//! | `machine` | The reasons why the history on this host may differ from the history on other hosts. These reasons do not affect a replay on this host. |
//! | `absent_bytecode` | For each node, the Python bytecode files and `__pycache__` directories that were missing or outdated. |
//! | `jar_times` | The modification times that jars showed to JVMs with class-data archives, under opaque keys. |
//! | `foreign_changes` | `{"n1": [["/srv/x", "created"]]}`: the first paths outside a node's `own` directories that it has `created`, `written`, `resized`, `renamed` or `removed`. |
//! | `paths` | `{"n1": {"/usr/bin/etcd": "executed"}}`: the paths that each node `executed`, `read` or `examined`, whether or not they exist. |
//! | `lookups` | Every path of the host on which the simulation depends, percent-encoded, with its use as in `paths`. A path leads through no symbolic link: each link on the way has its own entry, and a missing path ends with its first missing component. Containers are omitted. It is `null` if a node has too many paths, or if the list may be incomplete. |
//! | `waits` | `{"found": [...], "omitted": 0}`: the waits of a second or more on TCP connections. Each has `node`, `pid`, `command`, `peer`, `port`, `is_caller`, `keepalive_s`, and the wall-clock times `since_ns` and `until_ns`. `awaited` is `connection`, `reply`, `data` or `room`. `limit` is `timeout` (with `timeout_ns`), `none`, `loop` or `loop-without-timer`. `peer_states` lists `[ns, state]`, where the state is `gone`, `unreachable`, `paused`, `not-reading` or `silent`. |
//! | `traffic` | The result of the command `traffic`, for the first five minutes. |
//! | `crash_points` | `[{"role", "point", "outcome", "seen", "groups"}]`: the outcomes of the crash points that the nodes passed, and the groups of the orders that swept each. |
//! | `request_kinds` | `[{"caller", "callee", "request", "seen", "is_rare", "changes_data", "behaviours"}]`: the kinds of request that an order selected, in the order of their first requests, and the behaviours that could apply to each. |
//! | `programs` | `[{"name", "node", "pid", "alive", "status", "cpu_s"}]` |
#![deny(clippy::undocumented_unsafe_blocks)]

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
mod engine;

pub mod config;
mod probe;

pub use probe::{Support, probe, support};

/// Runs a simulation under the calling process, and returns the report as JSON. `configuration` is the JSON description
/// of the simulation.
///
/// `is_interrupted` is polled periodically and whenever a signal arrives; returning `true` ends the simulation. All
/// simulated programs are killed when this process exits, for whatever reason.
pub fn supervise(configuration: &str, is_interrupted: &mut dyn FnMut() -> bool) -> Result<String, Error> {
    let config = config::Config::parse(configuration).map_err(Error::Configuration)?;
    run(config, is_interrupted).map_err(Error::Machine)
}

/// An error that prevented a simulation from starting.
#[derive(Debug, Clone, PartialEq)]
pub enum Error {
    Configuration(String),
    Machine(String),
}

#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
fn run(config: config::Config, is_interrupted: &mut dyn FnMut() -> bool) -> Result<String, String> {
    engine::supervise(config, is_interrupted).map(|report| report.to_string())
}

#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
fn run(_: config::Config, _: &mut dyn FnMut() -> bool) -> Result<String, String> {
    Err(format!("not available: {}", probe().unwrap_or_default()))
}
