//! Tests of the CPU model, the auxiliary vector and the vDSO.
use crate::support::{compile, is_possible, Folder, Simulation};
use std::process::Command;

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
    let (program, library) = (compile("cpu", &folder), folder.path("libcpu.so.1"));
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/cpu.c");
    let status = Command::new("cc").args(["-O2", "-w", "-shared", "-fPIC", "-o", &library, source]).status();
    assert!(status.expect("a C compiler is installed").success());
    // The model must also survive an exec.
    let (report, text) = Simulation::of(&folder, 1, &["/bin/sh", "-c", &format!("exec {program} {library}")]).run();
    assert_eq!((text.as_str(), report["status"].as_i64()), (EXPECTED, Some(0)));
}
