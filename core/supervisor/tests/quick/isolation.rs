//! Tests of the separation of nodes from the host, from each other and from the harness.
use crate::support::{Folder, Simulation, chance, compile, is_isolated, is_possible, needed, python, skip};
use serde_json::{Value, json};
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::process::Command;

/// Returns the configuration of `n1`, with the additional `fields`, and of the harness.
fn nodes(mut fields: Value) -> Value {
    (fields["name"], fields["address"]) = (json!("n1"), json!("10.0.0.1"));
    json!([fields, {"name": "harness", "address": "10.0.0.4", "harness": true}])
}

/// Returns the fields of a node whose image holds only the host's `/usr` and the `mounts`.
fn image_node(folder: &Folder, mounts: Value) -> Value {
    for directory in ["layer/usr", "upper", "work"] {
        std::fs::create_dir_all(folder.path(directory)).expect("the directory should be writable");
    }
    for name in ["bin", "lib", "lib64"] {
        symlink(format!("usr/{name}"), folder.path(&format!("layer/{name}"))).expect("a new link");
    }
    let usr = json!({"at": "/usr", "from": "/usr", "read_only": true});
    json!({
        "image": {"layers": [folder.path("layer")], "upper": folder.path("upper"), "work": folder.path("work")},
        "mounts": Value::from_iter([&usr].into_iter().chain(mounts.as_array().into_iter().flatten()).cloned()),
    })
}

#[test]
fn proc_describes_only_the_node() {
    let Some(python) = python().filter(|_| is_isolated()) else { return };
    let folder = Folder::new("isolation-proc");
    let script = r#"
import os, resource, zlib
print(os.getpid(), os.readlink("/proc/self"), [name for name in os.listdir("/proc") if name.isdigit()])
print(os.getuid(), os.uname().release, resource.getrlimit(resource.RLIMIT_STACK)[0] >> 20, os.listdir("/dev/shm"))
for path in ["self/cgroup", "2/task/2/status", "./vmstat", "sys/vm/swappiness", "interrupts", "self/sched", "3/stat"]:
    try: opens = bool(open(f"/proc/{path}").read())
    except FileNotFoundError: opens = False
    assert opens == os.path.exists(f"/proc/{path}") == os.access(f"/proc/{path}", os.R_OK), path
    print(int(opens), end="")
print()
print([zlib.crc32(open(f"/proc/self/{name}", "rb").read()) for name in ("status", "io", "maps", "stat")])
"#;
    let neighbour = ["/bin/sh", "-c", "touch /dev/shm/other; sleep 9"];
    let mut simulation = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]).and("other", "n2", 0, &neighbour);
    simulation.programs[0].2 = 100;
    let (_, text) = simulation.run_twice();
    assert!(text.starts_with("2 2 ['1', '2']\n1000 6.1.0 8 []\n1111000\n"), "{text}");
}

#[test]
fn the_calls_of_the_harness_take_no_time() {
    if !is_isolated() {
        return;
    }
    let folder = Folder::new("isolation-harness");
    let run = |work: &str| {
        let simulation = Simulation::of(&folder, 1, &["/bin/sh", "-c", "date +%N; echo $$; head -c 8 /dev/urandom"]);
        let (report, text) =
            simulation.and("other", "harness", 0, &["/bin/sh", "-c", work]).with("nodes", nodes(json!({}))).run();
        (report["hash"].clone(), text)
    };
    assert_eq!(run("true"), run("date; ls -l /usr | cat; date"));
}

#[test]
fn a_harness_that_spins_on_the_clock_makes_progress() {
    let Some(python) = python().filter(|_| is_possible()) else { return };
    let folder = Folder::new("isolation-spin");
    let script = "import time\nend = time.monotonic() + 0.001\nwhile time.monotonic() < end: pass\nprint('done')";
    let mut simulation = Simulation::of(&folder, 1, &[&python, "-B", "-c", script]).with("nodes", nodes(json!({})));
    simulation.programs[0].1 = "harness";
    let (report, text) = simulation.run();
    assert_eq!((text.as_str(), chance(&report)), ("done\n", "{}".into()));
}

#[test]
fn an_image_is_the_root_and_its_links_stay_inside() {
    if !is_isolated() {
        return;
    }
    let folder = Folder::new("isolation-image");
    let node = image_node(&folder, json!([{"at": "/escape/volume", "from": folder.path("volume")}]));
    for directory in [folder.path("volume"), folder.path("host"), folder.path("layer") + &folder.path("host")] {
        std::fs::create_dir_all(directory).expect("the directory should be writable");
    }
    // On the host, this link leads to the directory `host`.
    symlink(folder.path("host"), folder.path("layer/escape")).expect("a new link");
    let script = "echo 1 >/new; echo 2 >/escape/volume/file; test -e /etc/passwd || test -w /usr/bin || echo alone";
    let (report, text) = Simulation::of(&folder, 1, &["sh", "-c", script]).with("nodes", nodes(node)).run();
    assert_eq!(text, "alone\n", "{report}");
    assert_eq!([folder.read("upper/new"), folder.read("volume/file"), folder.read("layer/new")], ["1\n", "2\n", ""]);
    assert_eq!(std::fs::read_dir(folder.path("host")).map(Iterator::count).ok(), Some(0));
}

#[test]
fn a_program_that_starts_as_root_can_switch_users() {
    let Some(python) = python().filter(|_| is_possible()) else { return };
    let folder = Folder::new("isolation-users");
    let script = r#"
import os
open("file", "w").close()
os.chown("file", 70, 70), os.setgroups([5]), os.setgid(70), os.setuid(70)
print(os.getresuid(), os.getgroups(), os.stat("file").st_uid)
try: os.setuid(0)
except PermissionError: print("for good")
"#;
    let program = json!({"name": "main", "node": "n1", "user": 0, "argv": [python, "-B", "-c", script]});
    let (_, text) = Simulation::of(&folder, 1, &["unused"]).with("programs", json!([program])).run();
    assert_eq!(text, "(70, 70, 70) [5] 70\nfor good\n");
}

#[test]
fn a_simulation_runs_under_the_default_profile_of_docker() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("isolation-docker");
    let confine = compile("docker_profile", &folder);
    let script = "echo kept >file; sync; flock file cat file; sleep 3600; date -u +%H";
    let simulation = Simulation::of(&folder, 1, &["/bin/sh", "-c", script]);
    let (report, text) = simulation.run_under(&confine);
    assert_eq!(text, "kept\n01\n", "{report}");
    let leaks = report["chance"].to_string();
    assert!(leaks.contains("namespaces are unavailable") && leaks.contains("address space"), "{leaks}");
}

/// Runs the supervisor in a private mount namespace. There, `/dev` holds device files of the test's own, so a failure
/// of the test cannot harm this machine.
const WITH_STAND_INS: &str = r#"#!/bin/sh
exec unshare --mount sh -ec 'mount --bind "$0" /dev; exec "$@"' "$(dirname "$0")/dev" "$@"
"#;

#[test]
fn a_node_cannot_change_the_device_files_of_the_host() {
    let python = "/usr/bin/python3";
    if !is_isolated() || needed("unshare").is_none() {
        return;
    } else if !std::path::Path::new(python).exists() {
        return skip("the system has no Python");
    }
    let folder = Folder::new("isolation-devices");
    let node = image_node(&folder, json!([]));
    let (devices, wrapper) = ([folder.path("dev/null"), folder.path("dev/zero")], folder.path("wrapper"));
    std::fs::create_dir(folder.path("dev")).expect("the directory should be writable");
    std::fs::write(&wrapper, WITH_STAND_INS).expect("the directory should be writable");
    std::fs::set_permissions(&wrapper, Permissions::from_mode(0o755)).expect("the file should be ours");
    // The two devices are swapped, so that the program can tell them from the real ones.
    for (path, minor) in devices.iter().zip(["5", "3"]) {
        if !Command::new("mknod").args([path, "c", "1", minor]).status().is_ok_and(|status| status.success()) {
            return skip("only root can create device files");
        }
    }
    let state = || devices.each_ref().map(|path| std::fs::metadata(path).map(|it| (it.ctime(), it.ctime_nsec())).ok());
    let before = state();
    let script = r#"
import os
zero = os.open("/dev/zero", os.O_RDWR)
assert (os.read(zero, 1), os.read(0, 1), open("/dev/null").read(1)) == (b"", b"\0", "\0"), "these are real devices"
files = ["/dev/null", "/dev/zero", zero, f"/proc/self/fd/{zero}", 0, "/dev/stdin"]
changes = [(os.chmod, 0o600), (os.chown, 7, 7), (os.utime, (1, 1)), (os.setxattr, "system.posix_acl_access", b"")]
for file in files:
    for change, *arguments in changes:
        try: change(file, *arguments)
        except OSError: pass
print(len(files))
"#;
    let program = json!({"name": "main", "node": "n1", "user": 0, "argv": [python, "-BSc", script]});
    let simulation = Simulation::of(&folder, 1, &["unused"]).with("nodes", nodes(node));
    let (report, text) = simulation.with("programs", json!([program])).run_under(&wrapper);
    assert_eq!((text.as_str(), state()), ("6\n", before), "{}", report["ended"]);
}
