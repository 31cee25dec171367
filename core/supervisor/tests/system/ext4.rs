//! Validates the disk model against ext4 on a loop device, in both directions. Every state that ext4 shows after a cut
//! must be one that a simulated power loss produces. The worst simulated power loss must lose exactly what ext4 loses,
//! and no simulated power loss may leave zeros where ext4 does not.
use crate::power_cycles::{HELPERS, simulate};
use crate::support::{Folder, compile, is_possible, needed, python, skip};
use std::process::Command;

/// Each script's operations before `syncfs` set the scene. `disk_script.c` describes the operations.
const SCRIPTS: [&str; 47] = [
    "write f 0 3 a; fsync f",
    "mkdir d; write d/f 0 3 a; fdatasync d/f",
    "write f 0 3 a; fsync .",
    "write f 0 3 a; syncfs; append f 0 5 b",
    "write f 0 3 a; syncfs; write f 0 3 b; sync-range f; write f 0 3 c",
    "write f 0 8192 a; syncfs; write f 0 8192 b; sync-range f 4096 4096",
    "write f 0 3 a; syncfs; write n 0 3 b; fsync n; rename n f",
    "write f 0 3 a; syncfs; write n 0 3 b; fsync n; rename n f; fsync .",
    "write f 0 3 a; syncfs; replace f 0 2 b",
    "write f 0 9000 a; syncfs; truncate f 4096; fsync f; truncate f 0",
    "write f 0 3 a; syncfs; rename f g; write g 0 3 b; fdatasync g",
    "write f 0 3 a; syncfs; rename f g; append g 0 3 b; fdatasync g",
    "hold f; syncfs; rename f g; write h 0 1 a; fsync h; remove g",
    "write a 0 1 a; write b 0 1 b; syncfs; rename-new a b; exchange a b; symlink a l",
    "write f 0 12288 a; syncfs; write f 0 1 b; dsync f 12287 1 c",
    "write f 0 3 a; syncfs; store f 0 3 b; msync-async f 0 3",
    "write f 0 3 a; syncfs; store f 0 0 a; aio-dsync f 0 3 b",
    "hold f; syncfs; fallocate f 0 8192; write f 0 3 a",
    "write s 0 3 a; hold f; syncfs; sendfile f s; link s t; remove s",
    // Syncs that commit the changes of other files.
    "write s 0 1 a; write l 0 1 a; syncfs; write n 0 1 b; fsync n; rename n s; append l 0 1 b; fsync l",
    "hold s; write l 0 4096 a; syncfs; rename s t; append l 0 1 b; fdatasync l",
    "hold s; write l 0 3 a; syncfs; append l 0 1 b; remove s; fdatasync l",
    "hold s; write l 0 3 a; syncfs; rename s t; dsync l 3 1 b",
    "hold s; write l 0 3 a; syncfs; sleep 20; rename s t; write l 0 3 b; fsync l",
    "hold s; hold l; syncfs; rename s t; chmod l; fsync l",
    "hold s; fallocate l 0 8192; syncfs; rename s t; write l 0 3 a; fdatasync l",
    "hold s; truncate s 8192; syncfs; mkdir d; store s 0 3 a; msync s 0 3",
    "write s 0 3 a; hold l; syncfs; truncate s 1; fallocate l 0 4096; fdatasync l",
    "mkdir d; hold d/s; mkdir e; syncfs; rename d/s d/t; hold e/f; fsync e",
    // Syncs that commit nothing.
    "hold s; write l 0 3 a; syncfs; rename s t; write l 0 3 b; fdatasync l",
    "hold s; write l 0 3 a; syncfs; rename s t; dsync l 0 3 b",
    "hold s; fallocate l 0 8192; write l 0 3 a; syncfs; rename s t; write l 3 3 b; fdatasync l",
    // Data that a commit does and does not include. `sync-wait` starts no write-back.
    "write f 0 3 a; write g 0 3 b; fsync g",
    "write f 0 3 a; syncfs; append f 0 2 b; write g 0 1 c; fsync g",
    "write f 0 4000 a; syncfs; append f 0 200 b; write g 0 1 c; fsync g",
    "write f 0 4096 a; syncfs; append f 0 2 b; write g 0 1 c; fsync g",
    "write n 0 3 b; rename n f; write g 0 1 c; fsync g",
    "write f 0 3 a; syncfs; write n 0 3 b; rename n f; sync-wait f; write g 0 1 c; fsync g",
    "write f 0 3 a; syncfs; rewrite f 0 2 b; sync-wait f; write g 0 1 c; fsync g",
    "hold f; syncfs; rewrite f 0 2 b; sync-wait f; write g 0 1 c; fsync g",
    "write f 0 3 a; syncfs; replace f 0 2 b; write g 0 1 c; fsync g",
    "write f 0 3 a; sync-range f; write g 0 1 c; fsync g",
    "direct f 0 4096 a; write g 0 1 c; fsync g",
    // Appends with and without a sync.
    "write f 0 50 a; syncfs; append f 0 50 b; fdatasync f",
    "write f 0 50 a; syncfs; append f 0 50 b; fdatasync f; append f 0 50 c",
    "write f 0 50 a; syncfs; append f 0 50 b; fsync .",
    "write f 0 50 a; syncfs; append f 0 50 b; fsync .; fdatasync f",
];

/// Scripts in which a commit races with a write-back that nothing waits for. ext4 leaves the data or zeros.
const RACES: [&str; 5] = [
    "write f 0 50 a; syncfs; write n 0 50 b; rename n f",
    "write f 0 50 a; syncfs; write n 0 50 b; rename n f; fsync .",
    "write f 0 50 a; syncfs; write n 0 50 b; rename n f; write g 0 1 c; fsync g",
    "write f 0 50 a; syncfs; rewrite f 0 50 b; write g 0 1 c; fsync g",
    "write f 0 50 a; sync-start f; fsync .",
];

/// Prints the states in which ext4 leaves each script. The file system is shut down once without and once with a commit
/// of its journal, and neither writes any more data. The long commit interval keeps the clock out of the result.
const CUT_EXT4: &str = r#"
import fcntl, struct, subprocess
SHUTDOWN, COMMIT, NO_COMMIT = 0x8004587D, 1, 2
image, mounted = DISK + ".image", DISK
def mount(): subprocess.run(["mount", "-o", "loop,commit=600", image, mounted], check=True)
def unmount(): subprocess.run(["umount", mounted], check=True)
os.mkdir(mounted)
with open(image, "w") as file: file.truncate(16 << 20)
subprocess.run(["mkfs.ext4", "-q", "-b", "4096", image], check=True)
mount()
found = {}
for number, (script, how) in enumerate(itertools.product(sys.argv[3:], (NO_COMMIT, COMMIT))):
    directory = f"{mounted}/{number}"
    os.mkdir(directory)
    root = os.open(mounted, os.O_RDONLY); os.fsync(root)
    with subprocess.Popen([PROGRAM, *script.split("; ")], cwd=directory, stdout=subprocess.PIPE) as program:
        while program.stdout.readline() not in (b"done\n", b""): pass
        fcntl.ioctl(root, SHUTDOWN, struct.pack("I", how))
        program.kill()
    os.close(root); unmount(); mount()
    found.setdefault(script, []).append(state(directory))
print(json.dumps(found))
"#;

/// Prints each of ext4's states that the model does not produce, and each script for which the model is worse than ext4.
/// A loop device has no volatile cache, so an unflushed `sync-range` survives only there.
const SEARCH_MODEL: &str = r#"
def is_possible(script, wanted):
    return outcome(script, "all") == wanted or any(outcome(script) == wanted for _ in range(500))
for script, (uncommitted, committed) in ON_EXT4.items():
    if not is_possible(script, uncommitted):
        print(script, "| not in the model:", uncommitted)
    if not is_possible(script + "; fsync .", committed):
        print(script, "| not in the model after a commit:", committed)
    if script in RACES:
        continue
    worst = outcome(script, "all")
    if worst != uncommitted and ("sync-range" not in script or "; fsync" in script):
        print(script, "| the worst state of the model:", worst)
    if "append" in script and "." not in uncommitted and any("." in outcome(script) for _ in range(20)):
        print(script, "| the model leaves zeros")
print(len(ON_EXT4), "scripts,", sum(len(set(states)) > 1 for states in ON_EXT4.values()) > 3)
"#;

#[test]
fn the_model_allows_every_state_that_ext4_shows() {
    let Some(python) = (is_possible() && needed("mkfs.ext4").is_some()).then(python).flatten() else { return };
    if std::fs::File::options().write(true).open("/dev/loop-control").is_err() {
        return skip("loop devices need root");
    }
    let folder = Folder::new("ext4");
    // The mounts end with their namespace, whatever happens to the test.
    let mut cut = Command::new("unshare");
    cut.args(["--mount", &python, "-Bc", &format!("{HELPERS}\n{CUT_EXT4}")]);
    let output = cut.args([compile("disk_script", &folder), folder.path("ext4")]).args(SCRIPTS).args(RACES).output();
    let output = output.expect("unshare should start");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let states = String::from_utf8_lossy(&output.stdout);

    let text = simulate(&folder, "ext4", &format!("ON_EXT4 = {states}\nRACES = {RACES:?}\n{SEARCH_MODEL}"));
    assert_eq!(text, Some(format!("{} scripts, True\n", SCRIPTS.len() + RACES.len())), "{states}");
}
