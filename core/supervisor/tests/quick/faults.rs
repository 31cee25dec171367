//! Tests of network, process, clock and disk faults, as observed by simulated programs.
use crate::support::{Folder, Simulation, is_possible, python};
use serde_json::{Value, json};

/// Python helpers for a test's harness program. `do` sends a control command.
const HARNESS: &str = r#"
import json, os, socket, sys, threading, time
control = socket.create_connection(("10.0.0.254", 1)).makefile("rw")
def do(command, **more):
    control.write(json.dumps({"do": command, **more}) + "\n"); control.flush()
    answer = json.loads(control.readline())
    return answer["ok"] if "ok" in answer else "error: " + answer["error"]
def took(call):
    start = time.monotonic()
    try: result = call()
    except OSError as error: result = type(error).__name__
    return result, round(time.monotonic() - start, 1)
def both(a, b): return [[a, b], [b, a]]
time.sleep(1)
"#;

/// A server that echoes each TCP line, prefixed with its wall-clock time, and each UDP datagram.
const ECHO: &str = r#"
import socket, threading, time
def serve(connection):
    for line in connection.makefile("rb"): connection.sendall(b"%d %s" % (time.time(), line))
def datagrams():
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("0.0.0.0", 80))
    while True:
        data, sender = s.recvfrom(100); s.sendto(data, sender)
threading.Thread(target=datagrams).start()
listener = socket.create_server(("0.0.0.0", 80))
while True: threading.Thread(target=serve, args=(listener.accept()[0],)).start()
"#;

fn harness(name: &str, script: &str) -> Option<(Value, String)> {
    if !is_possible() {
        return None;
    }
    let (python, folder) = (python()?, Folder::new(&format!("faults-{name}")));
    let script = HARNESS.to_string() + script;
    let simulation = Simulation { programs: vec![], ..Simulation::of(&folder, 1, &[]) }
        .and("echo1", "n1", 0, &[&python, "-B", "-c", ECHO])
        .and("echo2", "n2", 0, &[&python, "-B", "-c", ECHO])
        .and("main", "harness", 0, &[&python, "-B", "-c", &script]);
    let (report, text) = simulation.run_twice();
    assert_eq!(report["status"].as_f64(), Some(0.0), "{report}\n{text}");
    Some((report, text))
}

#[test]
fn links() {
    let script = r#"
link = socket.create_connection(("n1", 80)).makefile("rwb", buffering=0)
def ask(): link.write(b"x\n"); return link.readline()[-2:]
def ask_udp():
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(1); s.connect(("n1", 80)); s.send(b"x"); return s.recv(9)
print(took(ask), took(ask_udp))
do("cut", fault="drop", links=[["n1", "harness"]])
threading.Timer(10, lambda: print(do("mend", fault="drop"))).start()
print(took(ask_udp), took(ask), took(ask))
print(took(lambda: socket.create_connection(("10.0.0.99", 80))))
do("cut", fault="reject", links=both("n1", "harness"), reject=True)
print(took(lambda: socket.create_connection(("n1", 80))), took(ask_udp), took(ask))
do("mend", fault="reject")
link = socket.create_connection(("n1", 80)).makefile("rwb", buffering=0)
do("shape", fault="slow", links=[["n1", "harness"]], delay_ms=500)
print(took(ask), took(ask_udp))
do("shape", fault="slower", links=[["harness", "n1"]], rate_kbit=1)
print(took(ask), do("mend", fault="slow")["links"][0][:2], do("mend", fault="slower")["links"])
do("shape", fault="lossy", links=[["harness", "n1"]], loss=0.5)
lost = sum(took(ask_udp)[0] != b"x" for _ in range(100))
print(30 < lost < 70, took(lambda: [ask() for _ in range(20)])[1] > 2)
print(do("mend", fault="nothing"), do("cut", fault="f", links=[["n1", "n9"]]), do("fly"))
"#;
    let Some((_, text)) = harness("links", script) else { return };
    let expected = r#"(b'x\n', 0.0) (b'x', 0.0)
{'links': [['n1', 'harness', 2]]}
('TimeoutError', 1.0) (b'x\n', 12.6) (b'x\n', 0.0)
('OSError', 3.0)
('ConnectionRefusedError', 0.0) ('ConnectionRefusedError', 0.0) ('ConnectionResetError', 0.0)
(b'x\n', 0.5) (b'x', 0.5)
(b'x\n', 1.0) ['n1', 'harness'] [['harness', 'n1', 1]]
True True
{'links': []} error: unknown node "n9" error: unknown command "fly"
"#;
    assert_eq!(text, expected);
}

#[test]
fn processes_and_clocks() {
    let script = r#"
def connect(): return socket.create_connection(("n1", 80), 5).makefile("rwb", buffering=0)
def clock(link): link.write(b"x\n"); return int(link.readline().split()[0])
link = connect()
print(clock(link) - int(time.time()), do("clock", node="n1", offset_ms=-90000), clock(link) - int(time.time()))
print(do("clock", node="n1", drift_ppm=100000)); time.sleep(100)
print(round(do("clock", node="n1")["offset_ms"], -1), do("clock", node="n1", offset_ms=0))
do("pause", node="n1"); print(do("state")["n1"]); threading.Timer(3, lambda: do("resume", node="n1")).start()
print(took(lambda: clock(link) > 0))
print(do("kill", node="n1"), do("state")["n1"], took(lambda: link.read(1)), took(connect))
print(do("start", name="echo1"), do("start", name="echo1"), do("programs")[0]["alive"]); time.sleep(1)
print(took(lambda: clock(connect()) > 0), do("state")["n1"])
print(do("kill", name="echo1"), [p["status"] for p in do("programs")])
"#;
    let Some((_, text)) = harness("processes", script) else { return };
    let expected = r#"0 {'offset_ms': -90000} -90
{'offset_ms': -90000}
-80000.0 {'offset_ms': 0}
paused
(True, 3.0)
{'killed': 1} stopped (b'', 0.0) ('ConnectionRefusedError', 0.0)
{} error: echo1 is already running True
(True, 0.0) running
{'killed': 1} [137, None, None]
"#;
    assert_eq!(text, expected);
}

#[test]
#[cfg(target_os = "linux")]
fn absolute_timeouts_follow_the_wall_clock() {
    let script = r#"
import ctypes
c = ctypes.CDLL(None)
def after(seconds, is_absolute): return (ctypes.c_long * 2)(*divmod(seconds * 10**9 + is_absolute * time.time_ns(), 10**9))
def futex(is_absolute):
    operation = 9 | 256 if is_absolute else 0
    c.syscall(SYS_FUTEX, ctypes.byref(ctypes.c_int()), 128 | operation, 0, after(10, is_absolute), None, -1)
def sleep(is_absolute): c.clock_nanosleep(0, is_absolute, after(10, is_absolute), None)
def timer(is_absolute):
    number = c.timerfd_create(0, 0)
    c.timerfd_settime(number, is_absolute, (ctypes.c_long * 4)(0, 0, *after(10, is_absolute)), None); os.read(number, 8)
for is_absolute, ahead_s in (1, 4), (1, -60), (1, 60), (0, 4):
    times = []
    for wait in futex, sleep, timer:
        do("clock", node=socket.gethostname(), offset_ms=0)
        threading.Timer(1, lambda: do("clock", node=socket.gethostname(), offset_ms=1000 * ahead_s)).start()
        times.append(round(took(lambda: wait(is_absolute))[1]))
    print(times)
"#;
    let Some((_, text)) = harness("jumps", &format!("SYS_FUTEX = {}{script}", libc::SYS_futex)) else { return };
    assert_eq!(text, "[6, 6, 6]\n[70, 70, 70]\n[1, 1, 1]\n[10, 10, 10]\n");
}

#[test]
fn waits_and_timers_follow_the_rate_of_the_monotonic_clock() {
    let script = r#"
import ctypes, select, signal
c = ctypes.CDLL(None)
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGALRM})
def clock(**change): return do("clock", node=socket.gethostname(), **change)["offset_ms"] / 1000
def alarms():
    signal.setitimer(signal.ITIMER_REAL, 5, 5)
    signal.sigwait({signal.SIGALRM}); signal.sigwait({signal.SIGALRM}); signal.alarm(0)
def ticks():
    number = c.timerfd_create(1, 0)
    c.timerfd_settime(number, 0, (ctypes.c_long * 4)(5, 0, 5, 0), None)
    os.read(number, 8); os.read(number, 8); os.close(number)
waits = [
    lambda: time.sleep(10), lambda: c.sleep(10), lambda: threading.Event().wait(10), lambda: c.poll(None, 0, 10000),
    lambda: select.epoll().poll(10), lambda: signal.sigtimedwait({signal.SIGALRM}, 10), alarms, ticks,
]
for wait in waits:
    clock(offset_ms=0, drift_ppm=250000, monotonic=True)
    threading.Timer(2.5, lambda: clock(drift_ppm=-500000, monotonic=True)).start()
    began = time.monotonic(); wait()
    print(round(time.monotonic() - began, 1), round(clock(), 1))
began = time.monotonic(); clock(offset_ms=0); print(0 <= time.monotonic() - began < 0.1)
"#;
    let Some((_, text)) = harness("rates", script) else { return };
    // The first 2.5 s truly take 2 s, and the other 7.5 s take 15 s.
    assert_eq!(text, "10.0 -7.0\n".repeat(8) + "True\n");
}

#[test]
fn a_step_of_the_wall_clock_cancels_the_timers_that_ask_for_it() {
    let script = r#"
import ctypes, errno, select
c = ctypes.CDLL(None, use_errno=True)
ABSOLUTE, CANCEL_ON_SET = 1, 2
def arm(number, flags, clock=time.CLOCK_REALTIME):
    due = 10 + (round(time.clock_gettime(clock)) if flags & ABSOLUTE else 0)
    failed = c.timerfd_settime(number, flags, (ctypes.c_long * 4)(0, 0, due, 0), None)
    return errno.errorcode[ctypes.get_errno()] if failed else "set"
def step(ahead_s):
    offset_ms = do("clock", node=socket.gethostname())["offset_ms"]
    do("clock", node=socket.gethostname(), offset_ms=offset_ms + 1000 * ahead_s)
def read(number):
    began = time.monotonic()
    try: result = len(os.read(number, 8))
    except OSError as error: result = errno.errorcode[error.errno]
    return result, round(time.monotonic() - began)
for clock, flags in (time.CLOCK_REALTIME, 3), (time.CLOCK_REALTIME, CANCEL_ON_SET), (time.CLOCK_MONOTONIC, 3):
    number = c.timerfd_create(clock, 0); arm(number, flags, clock)
    threading.Timer(1, step, [-5]).start()
    print(read(number))
number = c.timerfd_create(time.CLOCK_REALTIME, 0); arm(number, 3)
step(0); print(select.select([number], [], [], 0)[0] == [])
step(2); print(select.select([number], [], [], 0)[0] == [number], read(number), read(number))
step(2); print(arm(number, 3), read(number))
"#;
    let Some((_, text)) = harness("cancel-on-set", script) else { return };
    let expected = "('ECANCELED', 1)\n(8, 10)\n(8, 10)\nTrue\nTrue ('ECANCELED', 0) (8, 8)\nECANCELED (8, 10)\n";
    assert_eq!(text, expected);
}

#[test]
fn disks() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let store = r#"
import os, socket
listener = socket.create_server(("0.0.0.0", 80)); c = listener.accept()[0]
def name(n): return os.path.join(os.getcwd(), n)
for line in c.makefile("r"):
    try: result = eval(line)
    except OSError as error: result = error.strerror
    c.sendall(b"%r\n" % (result,))
"#;
    let script = HARNESS.to_string()
        + r#"
def open_store():
    global link
    link = socket.create_connection(("n1", 80)).makefile("rw")
def at(code): link.write(code + "\n"); link.flush(); return eval(link.readline())
open_store()
at("globals().update(f=os.open('log', os.O_CREAT | os.O_RDWR))")
at("os.write(f, b'synced,')"); at("os.fsync(f)"); at("os.write(f, b'lost')"); at("os.write(os.open('new', os.O_CREAT | os.O_WRONLY), b'x')")
print(at("os.listdir()"), do("power", node="n1", loses="all")["bytes"], do("state")["n1"])
print(took(lambda: socket.create_connection(("n1", 80), 5)))
do("start", name="store"); time.sleep(1); open_store()
print(at("os.listdir()"), at("open('log').read()"), at("globals().update(f=os.open('log', os.O_RDWR))"))
def impaired(kind, *calls, **more):
    do("impair", fault=kind, node="n1", kind=kind, **more)
    if kind == "hang": threading.Timer(5, lambda: do("repair", fault="hang")).start()
    print(kind, *(took(lambda: at(call)) for call in calls), do("repair", fault=kind))
impaired("full", "os.write(f, b'SYNC')", "os.write(f, b'more than was there')", "os.read(f, 3)", "open('new', 'w')")
impaired("read-only", "os.write(f, b'x')", "os.unlink('log')", "len(os.read(f, 3))")
impaired("slow", "os.fsync(f)", "os.write(f, b'x')", delay_ms=700)
impaired("error", "os.fsync(f)", "os.write(f, b'x')", error="EIO")
impaired("hang", "os.fsync(f)", "os.write(f, b'x')")
print(do("impair", fault="a", node="n1", kind="full"), do("impair", fault="b", node="n1", kind="full"))
"#;
    let folder = Folder::new("faults-disks");
    let simulation = Simulation { programs: vec![], ..Simulation::of(&folder, 1, &[]) }
        .and("store", "n1", 0, &[&python, "-B", "-c", store])
        .and("main", "harness", 0, &[&python, "-B", "-c", &script]);
    let (report, text) = simulation.run();
    assert_eq!(report["status"].as_f64(), Some(0.0), "{report}\n{text}\n{}", folder.read("store.log"));
    let expected = r#"['log', 'new'] 5 stopped
('TimeoutError', 5.0)
['log'] synced, None
full (4, 0.0) ('No space left on device', 0.0) (b'ed,', 0.0) ('No space left on device', 0.0) {'hits': 2}
read-only ('Read-only file system', 0.0) ('Read-only file system', 0.0) (0, 0.0) {'hits': 2}
slow (None, 0.7) (1, 0.0) {'hits': 1}
error ('Input/output error', 0.0) (1, 0.0) {'hits': 1}
hang (None, 5.0) (1, 0.0) {'hits': 0}
{} error: another fault is active on this disk
"#;
    assert_eq!(text, expected);
}

#[test]
fn messages_are_logged() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let folder = Folder::new("faults-messages");
    let script = HARNESS.to_string()
        + r#"
link = socket.create_connection(("n1", 80)).makefile("rwb", buffering=0)
link.write(b"\xff\n"); link.readline()
do("cut", fault="f", links=[["harness", "n1"]]); link.write(b"lost")
"#;
    let simulation = Simulation { programs: vec![], ..Simulation::of(&folder, 1, &[]) }
        .and("echo", "n1", 0, &[&python, "-B", "-c", ECHO])
        .and("main", "harness", 0, &[&python, "-B", "-c", &script])
        .with("messages", folder.path("messages").into());
    simulation.run();
    let written = folder.read("messages");
    let all = written.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let (mut lines, mut arrivals): (Vec<_>, Vec<_>) = all.partition(|line| line["data"].as_str().is_some());
    let first_data = lines.iter().position(|line| line["kind"] == "data").expect("data");
    let handshake: Vec<_> = lines.drain(..first_data).collect();
    assert_eq!([&handshake[first_data - 2]["kind"], &handshake[first_data - 1]["kind"]], ["open", "accept"]);
    arrivals.retain(|arrival| handshake.iter().all(|line| line["number"] != arrival["number"]));
    let seen: Vec<_> =
        lines.iter().map(|l| ["from", "to", "fate", "data"].map(|n| l[n].as_str().unwrap_or(""))).collect();
    assert_eq!(seen[0], ["harness", "n1", "sent", "\u{ff}\n"]);
    assert_eq!(seen[1][..3], ["n1", "harness", "sent"]);
    assert_eq!(seen[2], ["harness", "n1", "dropped", "lost"]);
    assert_eq!(lines[0]["target"].as_str(), Some("10.0.0.1:80"));
    for (sent, arrival) in lines.iter().zip(&arrivals).take(2) {
        assert_eq!(sent["number"], arrival["number"]);
        let way_us = (arrival["ns"].as_f64().expect("a time") - sent["ns"].as_f64().expect("a time")) / 1e3;
        assert!((200.0..=2000.0).contains(&way_us), "{way_us}");
    }
    let arrived = |line: &Value| arrivals.iter().any(|arrival| arrival["number"] == line["number"]);
    assert!(!arrived(&lines[2]), "it was dropped");
}

#[test]
fn directories_are_copied_at_the_requested_time() {
    if !is_possible() {
        return;
    }
    let Some(python) = python() else { return };
    let folder = Folder::new("faults-copy");
    let script = r#"
import os, time
os.mkdir("deep"); os.symlink("deep", "link")
with open("deep/file", "wb") as file:
    file.truncate(1 << 20)
    for second in range(5):
        file.seek(0, 2); file.write(b"%d" % second); file.flush()
        time.sleep(1)
"#;
    let copy = json!({"at_ms": 2500, "folders": [[folder.path("n1"), folder.path("copies/n1")]]});
    let simulation = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]);
    let (plain, _) = simulation.run();
    std::fs::remove_dir_all(folder.path("n1")).expect("the directory should exist");
    let (report, _) = simulation.with("copy", copy).run();
    assert_eq!(report["hash"], plain["hash"], "copying should not affect the run");
    assert_eq!(folder.read("copies/n1/link/file")[1 << 20..], *"012");
    assert_eq!(folder.read("n1/deep/file")[1 << 20..], *"01234");
}
