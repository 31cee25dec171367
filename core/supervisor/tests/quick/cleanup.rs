//! Tests that no process of a simulation outlives the supervisor.
use crate::support::{Folder, Simulation, is_possible};
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::time::{Duration, Instant};

/// Returns the command lines of all processes that contain `word`.
fn processes_with(word: &str) -> Vec<String> {
    let folders = fs::read_dir("/proc").expect("/proc should be mounted").flatten();
    let arguments = folders.filter_map(|folder| fs::read(folder.path().join("cmdline")).ok());
    arguments.map(|text| String::from_utf8_lossy(&text).into_owned()).filter(|text| text.contains(word)).collect()
}

/// Polls `condition` until it holds. Returns `false` after five minutes, so that a failing test does not hang.
fn wait_until(condition: impl Fn() -> bool) -> bool {
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(300) {
        if condition() {
            return true;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    false
}

#[test]
fn killing_the_supervisor_kills_all_programs() {
    if !is_possible() {
        return;
    }
    for namespaces in [true, false] {
        let folder = Folder::new("cleanup");
        let word = format!("marked-{}-{namespaces}", std::process::id());
        let script = format!("while :; do : {word}; /bin/sh -c 'sleep 0.1; : {word}' & sleep 0.01; done");
        let simulation = Simulation::of(&folder, 1, &["/bin/sh", "-c", &script]).with("namespaces", namespaces.into());
        for delay_ms in [0, 3, 30, 100] {
            let mut supervisor = simulation.start();
            let began = delay_ms == 0 || wait_until(|| processes_with(&word).len() > 1);
            std::thread::sleep(Duration::from_millis(delay_ms));
            supervisor.kill().expect("the supervisor should be running");
            assert!(began);
            assert_eq!(supervisor.wait().expect("the supervisor should exit").signal(), Some(libc::SIGKILL));
            assert!(wait_until(|| processes_with(&word).is_empty()), "left: {:?}", processes_with(&word));
        }
    }
}

#[test]
fn orphans_are_killed_when_the_simulation_ends() {
    if !is_possible() {
        return;
    }
    for namespaces in [true, false] {
        let folder = Folder::new("cleanup-children");
        let word = format!("orphan-{}-{namespaces}", std::process::id());
        let script = format!("setsid /bin/sh -c 'sleep 1000; : {word}' & sleep 1");
        let simulation = Simulation::of(&folder, 1, &["/bin/sh", "-c", &script]).with("namespaces", namespaces.into());
        let (report, _) = simulation.run();
        assert_eq!(report["ended"].as_str(), Some("until"));
        assert!(processes_with(&word).is_empty());
    }
}
