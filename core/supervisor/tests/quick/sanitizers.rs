//! Tests of the kernel features that AddressSanitizer needs when a program exits.
use crate::support::{Folder, Simulation, chance, compile, is_possible, skip};
use std::process::Command;

#[test]
fn an_untraced_task_runs() {
    if is_possible() {
        let folder = Folder::new("untraced");
        let (report, text) = Simulation::of(&folder, 1, &[&compile("untraced", &folder)]).run_twice();
        assert_eq!((text.as_str(), chance(&report)), ("child\n1 6\nchild\n1 6\n", "{}".into()));
    }
}

#[test]
fn a_sanitized_program_exits_and_fails_only_if_it_leaks() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("sanitized");
    let (source, program) = (concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/leaks.c"), folder.path("leaks"));
    let built = Command::new("cc").args(["-fsanitize=address", "-pthread", "-w", "-o", &program, source]).status();
    if !built.is_ok_and(|status| status.success()) {
        return skip("the C compiler has no AddressSanitizer");
    }
    // On arm64, GCC 12's leak check runs for billions of instructions without a system call. Under emulation, that
    // exceeds the default limit for a computation.
    let (report, text) = Simulation::of(&folder, 1, &[&program]).with("compute_ms", 10_000.into()).run_twice();
    assert_eq!((text.as_str(), report["status"].as_i64()), ("", Some(0)), "{report}");
    assert_eq!(chance(&report), "{}");
    let leaking = ["/usr/bin/env", "ASAN_OPTIONS=symbolize=0", &program, "leak"];
    let (report, text) = Simulation::of(&folder, 1, &leaking).run();
    assert!(text.contains("77 byte(s) leaked in 1 allocation(s)") && report["status"] == 1, "{report}\n{text}");
}
