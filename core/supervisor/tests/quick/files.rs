//! Tests of the attributes of files, directory listings, locks, native AIO, and programs that use many files.
use crate::support::{Folder, Simulation, compile, is_possible, python};

fn check(name: &str, script: &str, expected: &str) {
    let Some(python) = is_possible().then(python).flatten() else { return };
    let folder = Folder::new(&format!("files-{name}"));
    std::fs::write(folder.path("old"), [1; 5000]).expect("the directory should be writable");
    std::fs::hard_link(folder.path("old"), folder.path("alias")).expect("the file should exist");
    let script = format!("import os, sys, time\nold = {:?}\n{script}", folder.path("old"));
    let (report, text) = Simulation::of(&folder, 1, &[&python, "-BSc", &script]).run();
    assert_eq!(text.trim(), expected.trim(), "{report}");
}

#[test]
fn times_follow_the_virtual_clock() {
    let script = r#"
def ages(path): s = os.stat(path); return [round(time.time() - t) for t in (s.st_mtime, s.st_ctime)]
f = os.open("f", os.O_CREAT | os.O_WRONLY); time.sleep(3); print(ages("f"), ages("."))
os.write(f, b"x"); time.sleep(2); print(ages("f"), ages("."))
os.rename("f", "g"); time.sleep(1); print(ages("g"), ages("."))
os.truncate("g", 0); print(ages("g"))
os.utime("g", ns=(1000, 4_000_000_000_000_000_001)); s = os.fstat(f); print(s.st_atime_ns, s.st_mtime_ns)
"#;
    check("times", script, "[3, 3] [3, 3]\n[2, 2] [5, 5]\n[3, 1] [1, 1]\n[0, 0]\n1000 4000000000000000001");
}

#[test]
fn files_from_before_the_run_reveal_nothing_about_the_host() {
    let script = r#"
for path in (old, "/usr"):
    s = os.stat(path); print(s.st_dev, s.st_nlink, s.st_size, s.st_blocks, s.st_mtime, s.st_ctime)
print(os.stat(os.__file__).st_mtime == s.st_mtime, os.stat("/dev/shm").st_dev != os.stat(".").st_dev)
"#;
    let expected = "2049 1 5000 16 1767139200.0 1767139200.0\n2049 1 4096 8 1767139200.0 1767139200.0\nTrue True";
    check("old", script, expected);
}

#[test]
fn listings_have_a_fixed_order_and_inode_numbers_are_not_reused() {
    let script = r#"
os.listdir()  # numbers `.` and `..`, as some versions of Python do at their start
for name in ("10", "b", "9", "a"): open(name, "w").close()
directory = os.open(".", os.O_RDONLY)
print(os.listdir(directory), all(entry.inode() == entry.stat().st_ino for entry in os.scandir()))
before = os.stat("a").st_ino; os.unlink("a"); os.mkdir("c")
print(os.listdir(directory), os.stat("c").st_ino - before, [entry.name for entry in os.scandir() if entry.is_dir()])
for number in range(1500): os.link("b", f"c/a-name-that-is-long-{number}")
print(os.listdir("c") == [f"a-name-that-is-long-{number}" for number in range(1500)], os.stat("b").st_nlink)
"#;
    check("listings", script, "['9', 'a', 'b', '10'] True\n['9', 'b', 'c', '10'] 1 ['c']\nTrue 1501");
}

#[test]
fn stat_follows_links_as_the_program_would() {
    let script = r#"
os.mkdir("d"); f = os.open("d/f", os.O_CREAT | os.O_WRONLY)
os.symlink(os.path.abspath("d"), "absolute"); os.symlink(f"/dev/fd/{f}", "own")
paths = ["d/../d/f", "absolute/f", "own", f"/proc/self/fd/{f}", f"/proc/{os.getpid()}/fd/{f}", "/proc/self/cwd/d/f"]
print([path for path in paths if not os.path.samestat(os.stat(path), os.fstat(f))])
print(os.path.isdir("/proc/self"), os.path.islink("/proc/self"), os.path.isdir(f"/proc/self/task/{os.getpid()}"))
for _ in range(30): os.mkdir("x" * 200); os.chdir("x" * 200)
print(os.path.samestat(os.stat("../" * 30 + "d/f"), os.fstat(f)), os.path.samefile("../" * 99, "/"))
"#;
    check("links", script, "[]\nTrue True True\nTrue True");
}

#[test]
fn inode_numbers_do_not_depend_on_other_nodes() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("files-numbers");
    let main = || Simulation::of(&folder, 1, &["/bin/sh", "-c", "sleep 1; touch f; ls -i f"]);
    assert_eq!(main().run().1, main().and("other", "n2", 0, &["/bin/ls", "-l", "/"]).run().1);
}

#[test]
fn written_files_do_not_stay_open_in_the_supervisor() {
    let Some(python) = is_possible().then(python).flatten() else { return };
    let script = r##"
import os, time
held = [os.open(f"held{number}", os.O_CREAT | os.O_WRONLY) for number in range(300)]
for file in held:
    os.write(file, b"x")
    with open("segment", "w") as segment: segment.write("x")
    os.unlink("segment")
with open("run.sh", "w") as file: file.write("#!/bin/sh\necho ran\nwhile :; do :; sleep 1; done")
os.chmod("run.sh", 0o755); os.execv("run.sh", ["run.sh"])
"##;
    let folder = Folder::new("files-many");
    let mut supervisor = Simulation::of(&folder, 1, &[&python, "-BSc", script]).start();
    while folder.read("main.log").is_empty() && supervisor.try_wait().is_ok_and(|status| status.is_none()) {
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    let open = std::fs::read_dir(format!("/proc/{}/fd", supervisor.id())).map_or(0, Iterator::count);
    let _ = (supervisor.kill(), supervisor.wait());
    assert_eq!(folder.read("main.log"), "ran\n");
    assert!((1..200).contains(&open), "{open}");
}

#[test]
fn a_blocking_lock_waits_for_the_other_holders_only() {
    let script = r#"
import fcntl
for lock in (fcntl.flock, fcntl.lockf):
    if os.fork() == 0:
        other = open("lock", "w+"); lock(other, fcntl.LOCK_SH); time.sleep(3); os._exit(0)
    time.sleep(1); began = time.time()
    with open("lock", "w+") as file:
        for kind in (fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_EX, fcntl.LOCK_SH):
            lock(file, kind); print(round(time.time() - began), end=" ")
"#;
    check("locks", script, "0 2 2 2 0 2 2 2");
}

#[test]
fn native_aio_behaves_as_on_linux() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("files-aio");
    let (report, text) = Simulation::of(&folder, 1, &[&compile("aio", &folder)]).run_twice();
    assert_eq!(text, include_str!("../programs/aio.expected"), "{report}");
}
