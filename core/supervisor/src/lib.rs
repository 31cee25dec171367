//! Runs unmodified programs on virtual time, in a simulated network, on disks that forget what was not synced. Equal seeds
//! give equal bytes. No root is needed, no container, no performance counters: Linux 5.19 on x86-64 is enough.
//!
//! # How it works
//!
//! The kernel parks a thread that makes one of some hundred system calls until the supervisor has answered it (seccomp's
//! notifications); all others are the kernel's, untouched. Exactly one thread of the whole simulation runs at a time, and
//! the order is the supervisor's. Time is a number in memory that all programs share; when every thread waits, it jumps to
//! the next event. `engine` has the details, and each module the reasons for what it does.
//!
//! The harness runs inside too, as one more program on a node of its own. So client libraries of any kind work as they are,
//! and nothing that a program sends can leave the simulation.
//!
//! # Configuration
//!
//! [`supervise`] takes a JSON object. Needed are the first four fields.
//!
//! | field | |
//! | --- | --- |
//! | `seed` | a whole number: all choice comes from it |
//! | `directory` | where programs start and their logs are |
//! | `nodes` | `[{"name": "n1", "address": "10.0.0.1", "disk": "/a/folder", "stalls": true}, ...]`; without `disk` a node's files survive a power loss; with `stalls` its threads stand still now and then |
//! | `programs` | `[{"name": "n1.etcd", "node": "n1", "argv": ["/usr/bin/etcd", ...], "env": {"HOME": "/x"}, "directory": "/x", "log": "/x/log", "at_ms": 0}, ...]`; `argv[0]` is an absolute path; `"log": null` is the supervisor's own output; `"user": 65534` for a program that refuses to be root, as PostgreSQL does: where the supervisor is root, it knows the same user, and the owner of the same files, by this number (if user namespaces are allowed, else `refused` says so); `"talks": true` for a program that talks in lines, see below |
//! | `until` | the program whose end is the simulation's |
//! | `limit_ms` | virtual time at most, an hour by default |
//! | `control` | where programs find the supervisor, `"10.0.0.254:1"` by default |
//! | `latency_us`, `sync_us` | the range of a message's way between nodes, `[200, 2000]`, and of a sync, `[100, 1000]` |
//! | `latency` | `"exponential"`: the way takes an exponentially distributed time, with the middle of `latency_us` as its mean |
//! | `stall` | `{"reads": 300, "ms": [10, 40]}`: how many clock reads from one stall to the next on average, and how long they last; none by default. Many bugs show only when a thread stands still at the wrong moment |
//! | `slack_us`, `call_ns` | how late sleeps end, 1000, and what a system call takes, 1000 |
//! | `compute_ms` | after so much processor time without a call, 1000, a thread is stopped so that others run, in case it waits for them; ten times as much while no other could run. It is measured, so such a run may not repeat; from then on the limit is a twentieth |
//! | `epoch_s` | what wall clocks show at the start, 2026-01-01 by default |
//! | `namespaces` | `false` to do without those that are allowed |
//! | `shortcuts` | `false` to let programs ask the supervisor also where there is nothing to be had; it changes what a run costs, not what happens, except that lines which a Go program writes in a row are sent together |
//! | `trace` | a file for every emulated call |
//! | `messages` | a file for what nodes send each other, a JSON object a line: `{"number", "ns", "from", "to", "source", "target", "fate", "end", "data"}`; each letter of `data` is a byte (Latin-1), `fate` is `sent`, `dropped` or `rejected`. When it has come to its end, `{"number", "ns", "fate"}` follows, where `fate` is `arrived`, or `refused` if the socket is gone; TCP also delivers what was dropped, after the cut |
//! | `copy` | `{"at_ms": 12500, "folders": [["n1", "/to"], ...]}`: copies folders as they are at that time; they may be named from `directory` |
//!
//! # Commands
//!
//! A program of the simulation connects to `control` over TCP, sends one JSON object a line, and gets one line back for
//! each: `{"ok": ...}` or `{"error": "why"}`. This connection is never cut or slow. Faults are named, overlap, and last
//! until they are mended.
//!
//! | command | answer |
//! | --- | --- |
//! | `{"do": "now"}` | `{"ns": since the start, "hash": of all calls so far}` |
//! | `{"do": "state"}` | `{"n1": "running", "n2": "paused", "n3": "stopped"}` |
//! | `{"do": "programs"}` | as in the report, but for `cpu_s` |
//! | `{"do": "start", ...}` | a program as in the configuration; its name alone starts it again as it was |
//! | `{"do": "kill", "node": "n1"}` | `{"killed": 3}` processes; `"name": "n1.etcd"` instead kills its first process alone, and its children live on |
//! | `{"do": "pause", "node": "n1"}`, `resume` | |
//! | `{"do": "cut", "fault": "f1", "links": [["n1", "n2"]], "reject": false}` | nothing from n1 reaches n2 any more; with `reject` the sender gets a refusal |
//! | `{"do": "shape", "fault": "f2", "links": [["n1", "n2"]], "delay_ms": 9, "jitter_ms": 3, "loss": 0.1, "duplicate": 0.1, "reorder": 0.1, "rate_kbit": 100}` | any of these |
//! | `{"do": "mend", "fault": "f1"}` | `{"links": [["n1", "n2", 12]]}`: how many messages each link carried, or did not, under the fault |
//! | `{"do": "clock", "node": "n1", "offset_ms": 200.5}` | `{"offset_ms": 200.5}`; with `"drift_ppm": 1000` it gains from where it stands, with neither it is only read |
//! | `{"do": "power", "node": "n1"}` | `{"bytes": 17, "names": 2}` that its disk forgot; the power is back when a program is started |
//! | `{"do": "impair", "fault": "f3", "node": "n1", "kind": "slow", "delay_ms": 200}` | kinds: `full`, `read-only`, `hang`, `slow`, and `error` with `"error": "EIO"`; one at a time for each disk |
//! | `{"do": "repair", "fault": "f3"}` | `{"hits": 3}`: calls that felt it |
//! | `{"do": "take part"}` | this connection carries lines from now on, see below, and no commands |
//! | `{"do": "lines"}` | `{"sent": 12, "direct": 9, "leader": "n1", "unfinished": {"n1": "{..."}}`: messages without a client, those of them from node to node, the node that last wrote as a leader does, and lines that were begun only |
//! | `{"do": "stop"}` | the end of the simulation |
//!
//! # Programs that talk in lines
//!
//! What such a program writes to its standard output are messages, one JSON object a line: `{"src": "n1", "dest": "n2",
//! "body": ...}`. They come out of the standard input of the program on n2, as datagrams do: links delay and lose them, and
//! they may overtake one another. What is for no node, and what is no message, comes to the connection that takes part, with the
//! writer's name and a space before it. That connection sends messages in the name of clients and services. Clients' names begin
//! with `c`; their messages take no time. Until a program has written something, it hears only that connection.
//!
//! # Report
//!
//! | field | |
//! | --- | --- |
//! | `ended` | `until`, `limit`, `stop`, `deadlock` (every thread waits for ever), `interrupted`, or `stuck`, with the reason in `why` |
//! | `status` | the exit code of `until`'s program, or its signal and 128 |
//! | `hash` | over every emulated call and all received bytes: two runs with one hash were the same |
//! | `virtual_ns`, `wall_ns`, `supervisor_s` | virtual and real time, and the supervisor's processor time |
//! | `calls`, `shortcuts`, `clock_reads`, `messages`, `bytes` | how much was done |
//! | `refused` | calls by name that were refused as by a kernel that lacks them; programs cope |
//! | `unsupported` | what was answered wrongly, because it is not emulated: a run with an entry here proves nothing |
//! | `chance` | where the run may not repeat |
//! | `programs` | `[{"name", "node", "pid", "alive", "status", "cpu_s"}]` |
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod engine;

pub mod config;
pub mod json;
mod probe;

pub use probe::probe;

/// Runs the simulation that a configuration describes, in this process, to its end; returns its report.
///
/// `is_interrupted` is asked now and then, and whenever a signal arrives. All of the simulation ends with this process,
/// however it ends.
pub fn supervise(configuration: &str, is_interrupted: &mut dyn FnMut() -> bool) -> Result<String, Error> {
    let config = config::Config::parse(configuration).map_err(Error::Configuration)?;
    run(config, is_interrupted).map_err(Error::Machine)
}

/// Why a simulation did not begin.
#[derive(Debug, Clone, PartialEq)]
pub enum Error {
    Configuration(String),
    Machine(String),
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn run(config: config::Config, is_interrupted: &mut dyn FnMut() -> bool) -> Result<String, String> {
    engine::supervise(config, is_interrupted).map(|report| report.to_string())
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
fn run(_: config::Config, _: &mut dyn FnMut() -> bool) -> Result<String, String> {
    Err(format!("not available: {}", probe().unwrap_or_default()))
}
