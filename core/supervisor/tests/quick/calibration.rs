//! Tests of the cost of repeated clock reads.
use crate::support::{Folder, Simulation, chance, compile, is_possible};
use serde_json::json;

const CALIBRATIONS: &str = "monotonic: ends\nwall: ends\ncpu: ends\ncounter: ends\n";

#[test]
fn calibration_loops_end_and_other_loops_stay_fast() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("calibration");
    let program = compile("calibration", &folder);
    let (report, text) = Simulation::of(&folder, 1, &[&program]).run_twice();
    let (calibrations, long_loop) = text.split_once("30 reads: 775 ns\n100000 reads: ").expect(&text);
    assert_eq!((calibrations, chance(&report)), (CALIBRATIONS, "{}".into()));
    assert!(long_loop.trim_end_matches(" ms\n").parse::<u32>().is_ok_and(|ms| ms < 225), "{text}");

    // A stall does not restart a streak, although other programs read the clock meanwhile.
    let node = json!({"name": "n1", "address": "10.0.0.1", "stalls": true});
    let stalled = Simulation::of(&folder, 1, &[&program]).and("other", "n1", 0, &[&program]);
    let (_, text) = stalled.with("nodes", json!([node])).with("stall", json!({"reads": 10, "ms": [0, 0]})).run();
    assert!(text.starts_with(CALIBRATIONS), "{text}");
}
