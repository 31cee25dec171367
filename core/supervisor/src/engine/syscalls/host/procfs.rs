//! Deterministic replacements for files in `/proc`, `/sys`, `/dev` and `/etc` whose contents vary between runs.
use super::random::{is_random_device, RANDOM_FILE};
use crate::engine::kernel::{listener::Place, sys};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::Engine;
use libc::*;
use std::fs::File;
use std::io::Write;
use std::os::fd::AsRawFd;

impl Engine {
    /// Returns the simulated contents of the file at `path`, or `None` if the real file should be opened.
    pub(crate) fn simulated_file(&mut self, c: Caller, path: &str) -> Option<Vec<u8>> {
        let process = self.process_of_file(c, path);
        let (pid, parent) = (self.processes[process].inner_id, self.processes[process].parent);
        let parent = self.processes[parent].inner_id;
        let own = format!("/proc/{pid}/");
        let path = path.strip_prefix(&own).map_or(path.to_string(), |rest| format!("/proc/self/{rest}"));
        let uptime = self.clock.now() as f64 / 1e9;
        let boot = self.config.epoch_s - 1000;
        Some(match path.as_str() {
            _ if is_random_device(&path) => self.processes[c.process].random.bytes(RANDOM_FILE),
            "/proc/sys/kernel/random/uuid" => self.uuid(c).into_bytes(),
            "/proc/sys/kernel/random/boot_id" => b"5b1e0000-0000-4000-8000-000000000000\n".to_vec(),
            "/proc/sys/kernel/hostname" | "/etc/hostname" => {
                format!("{}\n", self.world.nodes[c.node].name).into_bytes()
            }
            "/etc/hosts" => self.hosts().into_bytes(),
            "/proc/meminfo" => {
                b"MemTotal:        4194304 kB\nMemFree:         2097152 kB\nMemAvailable:    3145728 kB\n\
                Buffers:               0 kB\nCached:           524288 kB\nSwapTotal:             0 kB\n\
                SwapFree:              0 kB\n"
                    .to_vec()
            }
            "/proc/stat" => format!("cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime {boot}\n").into_bytes(),
            // Hide the host's mounts, which other processes may change.
            "/proc/self/mountinfo" => {
                b"1 1 8:1 / / rw - ext4 /dev/root rw\n2 1 0:1 / /proc rw - proc proc rw\n".to_vec()
            }
            "/proc/mounts" | "/proc/self/mounts" | "/etc/mtab" => {
                b"/dev/root / ext4 rw 0 0\nproc /proc proc rw 0 0\n".to_vec()
            }
            // Report a single CPU, and omit its current frequency.
            "/proc/cpuinfo" => {
                let text = std::fs::read_to_string(path).ok()?;
                let lines =
                    text.lines().take_while(|line| !line.is_empty()).filter(|line| !line.starts_with("cpu MHz"));
                lines.map(|line| format!("{line}\n")).collect::<String>().into_bytes()
            }
            "/proc/net/if_inet6" => b"00000000000000000000000000000001 01 80 10 80       lo\n".to_vec(),
            "/proc/loadavg" => b"0.00 0.00 0.00 1/100 100\n".to_vec(),
            "/proc/uptime" => format!("{uptime:.2} {uptime:.2}\n").into_bytes(),
            "/sys/devices/system/cpu/online" | "/sys/devices/system/cpu/possible" => b"0\n".to_vec(),
            // Resident memory depends on the kernel's page cache, and Redis reports it in INFO.
            "/proc/self/stat" => format!(
                "{pid} (program) S {parent} {pid} {pid} 0 -1 4194304 0 0 0 0 0 0 0 0 20 0 1 0 100 104857600 4096 \
                 18446744073709551615 0 0 0 0 0 0 0 0 0 0 0 0 17 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n"
            )
            .into_bytes(),
            "/proc/self/statm" => b"25600 4096 1024 256 0 4096 0\n".to_vec(),
            "/proc/self/smaps" | "/proc/self/smaps_rollup" => vec![],
            _ => return None,
        })
    }
    /// Returns the live process that a `/proc/PID` path refers to. For any other path, returns the calling process.
    fn process_of_file(&self, c: Caller, path: &str) -> usize {
        let word = path.strip_prefix("/proc/").and_then(|rest| rest.split('/').next());
        let id = word.and_then(|word| word.parse::<i32>().ok());
        let found = self.pids.values().find(|process| Some(self.processes[**process].inner_id) == id);
        found.copied().unwrap_or(c.process)
    }
    fn uuid(&mut self, c: Caller) -> String {
        let random = &mut self.processes[c.process].random;
        let (a, b) = (random.next(), random.next());
        let (first, second, third) = (a >> 32, a >> 16 & 0xffff, a & 0xfff);
        format!("{first:08x}-{second:04x}-4{third:03x}-8{:03x}-{:012x}\n", b >> 52, b & 0xffff_ffff_ffff)
    }
    /// Returns the contents of `/etc/hosts`, which lists every node.
    fn hosts(&self) -> String {
        let line =
            |node: &crate::engine::world::Node| format!("{}\t{}\n", std::net::Ipv4Addr::from(node.ip), node.name);
        "127.0.0.1\tlocalhost\n".to_string() + &self.world.nodes.iter().skip(1).map(line).collect::<String>()
    }

    /// Completes an `open` call for `path`. The caller receives a read-only descriptor for an in-memory file that holds
    /// `contents`.
    pub(crate) fn answer_with_file(&mut self, c: Caller, path: &str, contents: &[u8], close_on_exec: bool) -> Answer {
        let name = if is_random_device(path) { c"random" } else { c"file" };
        let mut file = sys::memfd(name).map_err(|_| EMFILE)?;
        self.record.received(contents);
        file.write_all(contents).map_err(|_| ENOMEM)?;
        // Reopen the file to get a read-only descriptor at offset zero.
        let file = File::open(format!("/proc/self/fd/{}", file.as_raw_fd())).map_err(|_| EMFILE)?;
        self.answer_with_open_file(c, &file, close_on_exec)
    }
    pub(crate) fn answer_with_open_file(&mut self, c: Caller, file: &File, close_on_exec: bool) -> Answer {
        self.allow_shortcuts();
        let place = Place { close_on_exec, is_answer: true, number: None };
        self.listener.add_descriptor(c.id, file.as_raw_fd(), place).map(|number| Answered(i64::from(number)))
    }
}
