//! The files in `/proc/PID`. Most of the real files hold counters or the host's IDs, so those files are replaced or
//! hidden.
use crate::engine::Engine;
use crate::engine::arch::abi::SMAPS_FIELDS;
use crate::engine::clock::TICK;
use crate::engine::kernel::procfs::Status;
use crate::engine::syscalls::Caller;

/// The entries of `/proc/PID` that are never simulated, because they depend only on the process itself.
const REAL: [&str; 6] = ["", "comm", "cwd", "root", "fd", "task"];

impl Engine {
    /// Returns whether the kernel provides `/proc/PID/NAME` for `process`.
    pub(super) fn is_real(&self, process: usize, name: &str) -> bool {
        match name.split('/').next().unwrap_or_default() {
            "limits" => self.processes[process].limits.is_none(),
            // The memory of an init process is a copy of the supervisor's.
            "cmdline" | "environ" | "exe" | "auxv" | "mem" => !self.processes[process].is_init,
            name => REAL.contains(&name),
        }
    }

    /// Returns the live process on the caller's node that the directory `/proc/NAME` describes.
    pub(super) fn process_named(&self, c: Caller, name: &str) -> Option<usize> {
        if matches!(name, "self" | "thread-self") {
            return Some(c.process);
        }
        let id: i32 = name.parse().ok()?;
        let mut threads = self.threads.values().filter(|thread| self.processes[thread.process].node == c.node);
        threads.find(|thread| thread.inner_id == id).map(|thread| thread.process)
    }

    /// Returns the contents of `/proc/PID/NAME`, or `None` if the simulated kernel has no such file.
    pub(super) fn process_file(&mut self, c: Caller, process: usize, name: &str) -> Option<String> {
        let real = |name: &str| std::fs::read_to_string(format!("/proc/{}/{name}", self.processes[process].pid)).ok();
        let (program, is_init) = (self.programs.get(&self.processes[process].program), self.processes[process].is_init);
        Some(match name {
            "limits" => self.processes[process].limits.as_ref()?.table(),
            "cmdline" => format!("/sbin/docker-init\0--\0{}\0", program?.arguments.join("\0")),
            "environ" => program?.environment.iter().map(|(name, value)| format!("{name}={value}\0")).collect(),
            "maps" if is_init => String::new(),
            "stat" => self.stat_line(process, real("comm")?.trim_end()),
            "status" => self.status_text(process, real("comm")?.trim_end()),
            "maps" => without_inodes(&real("maps")?),
            "statm" => "25600 4096 1024 256 0 4096 0\n".into(),
            "smaps" => match SMAPS_FIELDS {
                Some(fields) => self.process_file(c, process, "maps")?.replace('\n', &format!("\n{fields}")),
                None => String::new(),
            },
            "smaps_rollup" => String::new(),
            "schedstat" => "0 0 0\n".into(),
            "io" => "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n"
                .into(),
            "oom_score" | "oom_score_adj" | "oom_adj" => "0\n".into(),
            "cgroup" => "0::/\n".into(),
            "mountinfo" => self.mount_table(c.node, true),
            _ if name == "mounts" || name.starts_with("net/") => self.kernel_file(c, name)?,
            _ => return None,
        })
    }

    /// Returns the ID of a process's parent, as the node sees it. In the node's namespace, a program's main process
    /// gets 0, because its parent is outside the node. An orphan gets 1, the ID of the node's init process.
    fn parent_id(&self, process: usize) -> i32 {
        match &self.processes[process] {
            process if process.parent != 0 => self.processes[process.parent].inner_id,
            _ if !self.is_isolated => self.zygote.init_pid,
            process => i32::from(!process.is_main || self.is_outside(process.node)),
        }
    }

    fn thread_count(&self, process: usize) -> usize {
        self.threads.values().filter(|thread| thread.process == process).count()
    }

    fn stat_line(&self, process: usize, name: &str) -> String {
        let (pid, parent) = (self.processes[process].inner_id, self.parent_id(process));
        let state = if self.processes[process].is_stopped { 'T' } else { 'S' };
        let threads = self.thread_count(process);
        let started = self.processes[process].started_ns / TICK;
        format!(
            "{pid} ({name}) {state} {parent} {pid} {pid} 0 -1 4194304 0 0 0 0 0 0 0 0 20 0 {threads} 0 {started} \
             104857600 4096 18446744073709551615 0 0 0 0 0 0 0 0 0 0 0 0 17 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n"
        )
    }

    fn status_text(&self, process: usize, name: &str) -> String {
        let (pid, real) = (self.processes[process].inner_id, Status::of(self.processes[process].pid));
        let state = if self.processes[process].is_stopped { "T (stopped)" } else { "S (sleeping)" };
        let (user, group) = self.credentials_of(process);
        let identity = self.processes[process].identity.as_ref();
        let (ids, capabilities) = match identity.filter(|_| self.container(self.processes[process].node).is_some()) {
            Some(identity) => (identity.status(), identity.capabilities.status()),
            None => {
                let [users, groups] = [user, group].map(|id| format!("\t{id}").repeat(4));
                (format!("Uid:{users}\nGid:{groups}\nGroups:\t\n"), String::new())
            }
        };
        let signals = ["SigBlk:", "SigIgn:", "SigCgt:"].map(|set| format!("{set}\t{:016x}\n", real.signals(set)));
        format!(
            "Name:\t{name}\nUmask:\t{:04o}\nState:\t{state}\nTgid:\t{pid}\nPid:\t{pid}\nPPid:\t{}\nTracerPid:\t0\n{ids}\
             VmPeak:\t  102400 kB\nVmSize:\t  102400 kB\nVmLck:\t       0 kB\nVmHWM:\t   16384 kB\nVmRSS:\t   16384 kB\n\
             VmData:\t   16384 kB\nVmSwap:\t       0 kB\nThreads:\t{}\n{}{capabilities}\
             Cpus_allowed:\t1\nCpus_allowed_list:\t0\n\
             Mems_allowed:\t1\nMems_allowed_list:\t0\nvoluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0\n",
            real.umask(),
            self.parent_id(process),
            self.thread_count(process),
            signals.concat(),
        )
    }
}

/// Strips host-specific details from `/proc/PID/maps`: device numbers, inode numbers and kernel-dependent mappings.
fn without_inodes(maps: &str) -> String {
    let rewrite = |line: &str| {
        let [range, rights, offset, _, inode, path] = line.splitn(6, ' ').collect::<Vec<_>>()[..] else { return None };
        let (file, path) = (if inode == "0" { "00:00 0" } else { "08:01 1" }, path.trim_start());
        (!path.starts_with("[v")).then(|| format!("{range} {rights} {offset} {file} {path}\n"))
    };
    maps.lines().filter_map(rewrite).collect()
}
