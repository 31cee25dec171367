//! Tests of the simulated machine: network interfaces, host name, CPUs, memory and scheduling.
use crate::support::{Folder, Simulation, compile, is_possible, python};

#[test]
fn interfaces_and_names() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("machine-interfaces");
    let program = compile("interfaces", &folder);
    let (_, text) = Simulation::of(&folder, 1, &[&program]).run_twice();
    let lines: Vec<&str> = text.lines().map(|line| line.split_once(": ").map_or(line, |(_, rest)| rest)).collect();
    assert_eq!(
        lines,
        [
            "getifaddrs(&all) = 0",
            "lo 17  up",
            "eth0 17  up",
            "lo 2 127.0.0.1 up",
            "eth0 2 10.0.0.1 up",
            "lo 10 ::1 up",
            "ioctl(s, SIOCGIFADDR, &r) = 0",
            "10.0.0.1",
            "ioctl(s, SIOCGIFADDR, &r) = -1 No such device",
            "getaddrinfo(\"n2\", \"80\", &hints, &found) = 0",
            "10.0.0.2",
        ]
    );
}

#[test]
#[cfg(target_os = "linux")]
fn processors_memory_and_refusals() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let folder = Folder::new("machine-sizes");
    let script = r#"
import ctypes, os, shutil, socket
print(socket.gethostname(), os.cpu_count(), os.getloadavg(), shutil.disk_usage("/").total >> 30)
print(open("/proc/meminfo").readline().split(), os.times().elapsed > 0)
print(open("/proc/cpuinfo").read().count("processor"), len(open("/proc/mounts").readlines()), os.path.exists("/proc/self/stat"))
print(open(f"/proc/{os.getpid()}/stat").read().split()[3] == str(os.getppid()))
print(open("/proc/self/cgroup").read().strip())
c = ctypes.CDLL(None, use_errno=True)
def call(number, *words): return c.syscall(number, *words), os.strerror(ctypes.get_errno())
print(call(425, 8, 0), call(PTRACE, 0, 0, 0, 0), call(1000), call(MOUNT, 0, 0, 0, 0, 0))
"#;
    let script = &format!("PTRACE, MOUNT = {}, {}{script}", libc::SYS_ptrace, libc::SYS_mount);
    let (report, text) = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]).run_twice();
    let expected = "n1 1 (0.0, 0.0, 0.0) 100\n['MemTotal:', '4194304', 'kB'] True\n1 2 True\nTrue\n0::/\n\
        (-1, 'Function not implemented') (-1, 'Operation not permitted') (-1, 'Function not implemented') \
        (-1, 'Operation not permitted')\n";
    assert_eq!(text, expected);
    let refused = &report["refused"];
    for name in ["io_uring_setup", "ptrace", "mount", "call 1000"] {
        assert_eq!(refused[name].as_f64(), Some(1.0), "{refused}");
    }
}

/// Process managers such as Patroni compare this time with a PID file's, to detect that a process ID was reused.
#[test]
fn a_process_has_the_start_time_of_its_creation() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let folder = Folder::new("machine-start-time");
    let script = r#"
import os, time
def age():
    boot = next(int(line.split()[1]) for line in open("/proc/stat") if line.startswith("btime"))
    ticks = int(open("/proc/self/stat").read().split()[21])
    return round(time.time() - boot - ticks / os.sysconf("SC_CLK_TCK"))
time.sleep(30)
if os.fork() == 0:
    time.sleep(5)
    print(age())
else:
    os.wait()
    print(age())
"#;
    let (_, text) = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]).run_twice();
    assert_eq!(text, "5\n35\n");
}

/// No other thread may be scheduled while the tracer prepares a program. The test starts enough programs for one of
/// them to be loaded at the very end of a time slice.
#[test]
fn a_time_slice_may_end_during_exec() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let folder = Folder::new("machine-turns");
    let script = r#"
import subprocess
for steps in range(120, 200):
    subprocess.run(["true"], env={"PATH": "/none:" * steps + "/bin"}, check=True)
print("all ended")
"#;
    let (_, text) = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]).run_twice();
    assert_eq!(text, "all ended\n");
}

/// At the usual cost of a call, the loop would make about 500,000 rounds. Once it has blocked, it is fast again.
#[test]
fn an_event_loop_that_keeps_waking_itself_gets_slow() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let folder = Folder::new("machine-busy-loop");
    let script = r#"
import os, select, time
wakeup, loop = os.eventfd(1), select.epoll()
loop.register(wakeup, select.EPOLLIN)
def rounds(seconds):
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        count += len(loop.poll())
    return count
busy = rounds(0.5)
time.sleep(0.001)
rested = rounds(0.002)
print(10_000 < busy < 15_000 or busy, rested > 1000 or rested)
"#;
    let (_, text) = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]).run_twice();
    assert_eq!(text, "True True\n");
}

/// A program that busy-polls sees its input immediately, but its unsuccessful polls consume virtual time. Otherwise
/// polling would dominate the simulation.
#[test]
fn busy_polling_is_throttled() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let folder = Folder::new("machine-busy");
    let script = r#"
import os, select, time
ours, theirs = os.pipe()
if os.fork() == 0:
    time.sleep(0.5)
    os.write(theirs, str(time.monotonic()).encode())
    os._exit(0)
looks = 0
while not select.select([ours], [], [], 0)[0]:
    looks += 1
late = time.monotonic() - float(os.read(ours, 100))
print(20 < looks < 100 or looks, late < 0.002 or late)
"#;
    let simulation = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]);
    let (_, text) = simulation.run_twice();
    assert_eq!(text, "True True\n");
}
