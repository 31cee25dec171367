//! Tests of the CPU model, the auxiliary vector and the vDSO.
use crate::support::{Folder, Simulation, compile, is_possible};
use std::process::Command;

#[cfg(target_arch = "aarch64")]
const EXPECTED: &str = "\
main: id 413fd0c1 features 100010211120 frequency 1000000000 seconds 1000
thread: id 413fd0c1 features 100010211120 frequency 1000000000 seconds 1000
child: id 413fd0c1 features 100010211120 frequency 1000000000 seconds 1000
library: id 413fd0c1 features 100010211120 frequency 1000000000 seconds 1000
random numbers: Illegal instruction
signed pointer 400000
data d53be040
capabilities 1197fb 0 user 1000 aarch64
the file matches the stack: 1
PR_GET_AUXV: Invalid argument
time 1767225600
";

#[cfg(not(target_arch = "aarch64"))]
const EXPECTED: &str = "\
splitbrain virtual CPU
main: rdrand 0 rdseed 0 avx512 0 rdpid 0
thread: rdrand 0 rdseed 0 avx512 0 rdpid 0
child: rdrand 0 rdseed 0 avx512 0 rdpid 0
library: rdrand 0 rdseed 0 avx512 0 rdpid 0
caches 32768 262144 8388608
entries 33 51 16 6 17 3 4 5 7 8 9 11 12 13 14 23 25 26 31 15
signal stack 11952 user 1000 x86_64
vdso 65536 below the loader
time 1767225600
";

#[test]
fn programs_and_libraries_see_the_model() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("cpu-model");
    let name = format!("cpu_{}", std::env::consts::ARCH);
    let (program, library) = (compile(&name, &folder), folder.path("libcpu.so.1"));
    let source = format!("{}/tests/programs/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let status = Command::new("cc").args(["-O2", "-w", "-shared", "-fPIC", "-o", &library, &source]).status();
    assert!(status.expect("a C compiler is installed").success());
    // The model must also survive an exec.
    let (report, text) = Simulation::of(&folder, 1, &["/bin/sh", "-c", &format!("exec {program} {library}")]).run();
    assert_eq!((text.as_str(), report["status"].as_i64()), (EXPECTED, Some(0)));
}
