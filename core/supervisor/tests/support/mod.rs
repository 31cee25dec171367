//! Helpers for running programs in a simulation.
#![allow(dead_code)] // each test binary uses a subset
use serde_json::{Value, json};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;

pub const SUPERVISOR: &str = env!("CARGO_BIN_EXE_splitbrain-supervise");

/// Reports that the calling test is skipped, or fails it if `SPLITBRAIN_TEST_STRICT` is set.
///
/// Writes directly to standard error, because the test runner hides the output of passing tests.
pub fn skip(why: &str) {
    let is_strict = std::env::var_os("SPLITBRAIN_TEST_STRICT").is_some_and(|value| !value.is_empty());
    assert!(!is_strict, "missing prerequisite: {why}");
    let test = std::thread::current().name().unwrap_or("a test").to_string();
    let _ = writeln!(std::io::stderr(), "skipped {test}: {why}");
}

/// Returns `true` if this machine can run simulations. Otherwise, skips the calling test.
pub fn is_possible() -> bool {
    let why_not = splitbrain_supervisor::probe();
    if let Some(why) = &why_not {
        skip(why);
    }
    why_not.is_none()
}

fn has_namespaces() -> bool {
    static HAS_NAMESPACES: OnceLock<bool> = OnceLock::new();
    *HAS_NAMESPACES.get_or_init(|| splitbrain_supervisor::support().is_ok_and(|support| support.is_isolated))
}

/// Returns `true` if nodes can have their own namespaces on this machine. Otherwise, skips the calling test.
pub fn is_isolated() -> bool {
    if !has_namespaces() {
        skip("namespaces are unavailable");
    }
    has_namespaces()
}

/// Returns the report's sources of chance as JSON, without the one that a machine without namespaces always has.
pub fn chance(report: &Value) -> String {
    let mut sources = report["chance"].as_object().cloned().expect("the report should list the sources of chance");
    sources.retain(|source, _| has_namespaces() || !source.starts_with("namespaces are unavailable"));
    Value::Object(sources).to_string()
}

/// An empty directory for one test. It is removed if the test passes.
pub struct Folder(pub PathBuf);

impl Folder {
    pub fn new(name: &str) -> Folder {
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir_all(&path).expect("the target directory should be writable");
        Folder(path)
    }
    pub fn path(&self, name: &str) -> String {
        self.0.join(name).display().to_string()
    }
    pub fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&std::fs::read(self.0.join(name)).unwrap_or_default()).into_owned()
    }
}
impl Drop for Folder {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.0);
        }
    }
}

/// Compiles `tests/programs/NAME.c`.
pub fn compile(name: &str, folder: &Folder) -> String {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/programs").join(format!("{name}.c"));
    let program = folder.path(&format!("{name}.program"));
    let status = Command::new("cc").args(["-O0", "-pthread", "-w", "-o", &program]).arg(source).status();
    assert!(status.expect("a C compiler is installed").success(), "{name}.c compiles");
    program
}

/// A simulation of the nodes `n1` to `n3` and `harness`. Each node starts with an empty disk.
pub struct Simulation<'a> {
    pub folder: &'a Folder,
    pub seed: u64,
    /// The name, node, start time in milliseconds and command line of each program.
    pub programs: Vec<(&'a str, &'a str, u64, Vec<String>)>,
    /// Additional configuration fields.
    pub more: Vec<(&'a str, Value)>,
}

impl<'a> Simulation<'a> {
    /// Creates a simulation that runs one program, named `main`, on `n1`.
    pub fn of(folder: &'a Folder, seed: u64, words: &[&str]) -> Self {
        let words = words.iter().map(|word| word.to_string()).collect();
        Simulation { folder, seed, programs: vec![("main", "n1", 0, words)], more: vec![] }
    }
    pub fn and(mut self, name: &'a str, node: &'a str, at_ms: u64, words: &[&str]) -> Self {
        self.programs.push((name, node, at_ms, words.iter().map(|word| word.to_string()).collect()));
        self
    }
    pub fn with(mut self, name: &'a str, value: Value) -> Self {
        self.more.push((name, value));
        self
    }
    fn configuration(&self) -> Value {
        let node = |(i, name): (usize, &str)| {
            let disk = self.folder.path(name);
            let _ = std::fs::remove_dir_all(&disk);
            std::fs::create_dir_all(&disk).expect("the directory should be writable");
            let address = format!("10.0.0.{}", i + 1);
            json!({"name": name, "address": address, "disk": disk})
        };
        let program = |(name, node, at_ms, words): &(&str, &str, u64, Vec<String>)| {
            let (env, directory) = (json!({"PATH": "/usr/local/bin:/usr/bin:/bin"}), self.folder.path(node));
            json!({"name": name, "node": node, "at_ms": at_ms, "argv": words, "env": env, "directory": directory})
        };
        let mut configuration = json!({
            "seed": self.seed,
            "directory": self.folder.path(""),
            "nodes": Value::from_iter(["n1", "n2", "n3", "harness"].into_iter().enumerate().map(node)),
            "programs": Value::from_iter(self.programs.iter().map(program)),
            "until": "main",
            "limit_ms": 100_000_000,
        });
        for (name, value) in &self.more {
            configuration[name] = value.clone();
        }
        configuration
    }
    pub fn start(&self) -> Child {
        self.start_with(Command::new(SUPERVISOR))
    }
    fn start_with(&self, mut command: Command) -> Child {
        for (name, ..) in &self.programs {
            let _ = std::fs::remove_file(self.folder.path(&format!("{name}.log")));
        }
        let file = self.folder.path("configuration.json");
        std::fs::write(&file, self.configuration().to_string()).expect("the directory should be writable");
        command.arg(file).stdout(Stdio::piped()).spawn().expect("the supervisor should start")
    }
    /// Runs the simulation and returns its report and the output of `main`.
    pub fn run(&self) -> (Value, String) {
        self.finish(self.start())
    }
    /// Like `run`, but starts the supervisor through the program `wrapper`.
    pub fn run_under(&self, wrapper: &str) -> (Value, String) {
        let mut command = Command::new(wrapper);
        command.arg(SUPERVISOR);
        self.finish(self.start_with(command))
    }
    fn finish(&self, supervisor: Child) -> (Value, String) {
        let output = supervisor.wait_with_output().expect("the supervisor should exit");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let report = serde_json::from_str(&text).unwrap_or_else(|error| panic!("no report: {error}, {text:?}"));
        (report, self.folder.read("main.log"))
    }
    /// Runs the simulation twice and asserts that the output and the hash are identical.
    ///
    /// Without namespaces, process IDs differ between runs, so the simulation runs only once.
    pub fn run_twice(&self) -> (Value, String) {
        if !has_namespaces() {
            return self.run();
        }
        let (first, second) = (self.run(), self.run());
        assert_eq!(first.1, second.1, "the same seed prints the same: {}, {}", first.0, second.0);
        assert_eq!(first.0["hash"], second.0["hash"], "the same seed makes the same calls");
        second
    }
    /// Asserts that the simulation is deterministic and fully emulated, and that another seed changes its hash.
    pub fn check_seeds(mut self) -> (Value, String) {
        let (report, text) = self.run_twice();
        assert_eq!(report["unsupported"].to_string(), "{}", "{text}");
        assert_eq!(chance(&report), "{}", "{text}");
        self.seed += 1;
        assert_ne!(report["hash"], self.run().0["hash"], "another seed makes other calls");
        (report, text)
    }
}

/// Runs a command under [`Simulation::check_seeds`] and returns its output, or `None` if the test is skipped.
pub fn check_determinism(name: &str, words: &[&str]) -> Option<String> {
    if !is_isolated() {
        return None;
    }
    let folder = Folder::new(&format!("repeat-{name}"));
    let (report, text) = Simulation::of(&folder, 1, words).check_seeds();
    assert_eq!(report["status"].as_f64(), Some(0.0), "{report}\n{text}");
    Some(text)
}

/// Returns the path of `program`. Skips the calling test if it is not installed.
pub fn needed(program: &str) -> Option<String> {
    let paths = std::env::var("PATH").unwrap_or_default();
    let found = paths.split(':').map(|folder| format!("{folder}/{program}")).find(|path| Path::new(path).is_file());
    if found.is_none() {
        skip(&format!("{program} is not installed"));
    }
    found
}

/// Returns the path of the Python interpreter, bypassing launchers such as pyenv's shims.
pub fn python() -> Option<String> {
    static INTERPRETER: OnceLock<String> = OnceLock::new();
    let launcher = needed("python3")?;
    let resolve = || {
        let script = "import os, sys; print(os.path.realpath(sys.executable))";
        let output = Command::new(launcher).args(["-c", script]).output().expect("python3 should start");
        String::from_utf8_lossy(&output.stdout).trim().to_string()
    };
    Some(INTERPRETER.get_or_init(resolve).clone())
}
