//! Runs Python scripts that use `tests/programs/power_cycles.py`.
use crate::support::{Folder, Simulation, compile, python};
use serde_json::json;

pub const HELPERS: &str = include_str!("../programs/power_cycles.py");

/// Runs `script` as the harness of a simulation, and returns its output. Returns `None` if the test is skipped.
pub fn simulate(folder: &Folder, file_system: &str, script: &str) -> Option<String> {
    let (python, program, script) = (python()?, compile("disk_script", folder), format!("{HELPERS}\n{script}"));
    let nodes = json!([
        {"name": "n1", "address": "10.0.0.1", "disk": [folder.path("n1")]},
        {"name": "n2", "address": "10.0.0.2"},
        {"name": "harness", "address": "10.0.0.4", "harness": true},
    ]);
    let simulation = Simulation { programs: vec![], ..Simulation::of(folder, 1, &[]) }.with("nodes", nodes);
    let simulation = simulation.with("file_system", json!(file_system));
    let (report, text) =
        simulation.and("main", "harness", 0, &[&python, "-BSc", &script, &program, &folder.path("n1")]).run();
    assert_eq!(report["status"].as_f64(), Some(0.0), "{report}\n{text}");
    assert_eq!(report["unsupported"].to_string(), "{}");
    Some(text)
}
