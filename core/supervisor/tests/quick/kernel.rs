//! Tests that emulated system calls behave as they do on Linux.
//!
//! `tests/programs/NAME.expected` holds the output of `NAME.c` on a real kernel. The output is stored because native
//! runs depend on timing. To regenerate it, run the compiled program in an empty directory on an idle machine.
use crate::support::{Folder, Simulation, chance, compile, is_possible, python};

fn compare(name: &str, expected: &str) {
    if !is_possible() {
        return;
    }
    let folder = Folder::new(&format!("kernel-{name}"));
    let (report, text) = Simulation::of(&folder, 1, &[&compile(name, &folder)]).run_twice();
    assert_eq!(text, expected, "{report}");
    assert_eq!(report["status"].as_f64(), Some(0.0), "{report}");
    assert_eq!(report["unsupported"].to_string(), "{}");
    assert_eq!(chance(&report), "{}");
}

macro_rules! families {
    ($($name:ident)*) => {$(
        #[test]
        fn $name() {
            compare(stringify!($name), include_str!(concat!("../programs/", stringify!($name), ".expected")));
        }
    )*};
}
families! { datagrams epoll files ipv6 passing pipes processes shared signals tcp threads timers unix watches }
families! { closing conflicts fifos lock_conversions messages monitoring socket_options splicing tcp_options tee }
families! { crash_handlers job_control pidfds posix_timers robust_mutexes semaphores signal_masks }

/// Preempting a thread that spins is deterministic, and a thread that computes is not preempted.
#[test]
fn only_spinning_threads_are_preempted() {
    compare("spinning", "39: sigismember(&all, SIGTRAP) = 1\n50: now_ms() - start < 2 = 1\n");
}

/// This is no family, because the report lists every use of a terminal under `chance`.
#[test]
fn a_terminal_stops_and_interrupts_its_foreground_group() {
    if is_possible() {
        let folder = Folder::new("kernel-terminal-signals");
        let (report, text) = Simulation::of(&folder, 1, &[&compile("terminal_signals", &folder)]).run();
        assert_eq!(text, include_str!("../programs/terminal_signals.expected"), "{report}");
    }
}

/// Returns the features that the report lists as refused to a Python script. `a` and `b` are connected Unix sockets.
fn refusals(name: &str, script: &str) -> Option<Vec<String>> {
    let python = is_possible().then(python).flatten()?;
    let folder = Folder::new(&format!("kernel-{name}"));
    let script = format!("import fcntl, os, socket; a, b = socket.socketpair(); {script}; a.close()");
    let (report, text) = Simulation::of(&folder, 1, &[&python, "-BSc", &script]).run();
    assert_eq!(report["status"].as_f64(), Some(0.0), "{report}\n{text}");
    Some(report["refusals"].as_array()?.iter().filter_map(|it| Some(it["feature"].as_str()?.into())).collect())
}

#[test]
fn signal_driven_input_is_refused_only_if_a_signal_is_due() {
    let request = "fcntl.fcntl(a, fcntl.F_SETFL, os.O_ASYNC)";
    let Some(idle) = refusals("async-idle", &format!("{request}; a.send(b'x'); b.recv(1)")) else { return };
    assert_eq!(idle, [""; 0]);
    let due = refusals("async-due", &format!("{request}; b.send(b'x'); a.recv(1)"));
    assert_eq!(due, Some(vec!["signal-driven I/O (O_ASYNC)".into()]));
}

#[test]
fn passing_a_regular_file_is_listed_as_a_refusal() {
    let Some(of_socket) = refusals("pass-socket", "socket.send_fds(a, [b'x'], [a.fileno()])") else { return };
    assert_eq!(of_socket, [""; 0]);
    let of_output = refusals("pass-output", "socket.send_fds(a, [b'x'], [os.dup(2)])");
    assert_eq!(of_output, Some(vec![]));
    let of_file = refusals("pass-file", "socket.send_fds(a, [b'x'], [os.open('f', os.O_CREAT)])");
    assert_eq!(of_file, Some(vec!["sharing the offset and locks of a passed file (SCM_RIGHTS)".into()]));
}
