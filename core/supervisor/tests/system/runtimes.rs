//! Determinism tests for the Node.js, Java and Go runtimes.
use crate::support::{Folder, Simulation, check_determinism, is_possible, needed};
use serde_json::Value;
use std::process::Command;

#[test]
fn node() {
    let Some(node) = needed("node") else { return };
    let script = "setTimeout(() => { console.log(Math.random(), Date.now(), process.pid) }, 3600000)";
    let Some(text) = check_determinism("node", &[&node, "-e", script]) else { return };
    assert!(text.contains("17672292000"), "{text}");
}

#[test]
fn java_threads_processes_and_sockets() {
    let (Some(compiler), Some(java)) = (needed("javac"), needed("java")) else { return };
    let folder = Folder::new("repeat-java-classes");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/Mixture.java");
    let classes = folder.path("");
    assert!(Command::new(compiler).args(["-d", &classes, source]).status().expect("javac should start").success());
    let Some(text) = check_determinism("java", &[&java, "-XX:TieredStopAtLevel=1", "-cp", &classes, "Mixture"]) else {
        return;
    };
    assert!(text.ends_with("the end\n"), "{text}");
}

const GO: &str = r#"
package main

import ("fmt"; "io"; "net/http"; "os/exec"; "runtime"; "sync"; "time")

func main() {
	start := time.Now()
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) })
	go http.ListenAndServe(":80", nil)
	time.Sleep(time.Second)
	var all sync.WaitGroup
	for i := 0; i < 20; i++ {
		all.Add(1)
		go func() {
			defer all.Done()
			for k := 0; k < 20; k++ {
				answer, err := http.Get(fmt.Sprintf("http://n1/%d", i*k))
				if err != nil { fmt.Println(err); return }
				text, _ := io.ReadAll(answer.Body)
				if len(text) == 0 { fmt.Println("empty") }
			}
			runtime.GC()
		}()
	}
	all.Wait()
	out, err := exec.Command("/bin/sh", "-c", "sleep 2; echo child").Output()
	fmt.Println(string(out), err, time.Since(start))
}
"#;

/// Shortcuts let Go programs skip some system calls. They must change nothing except the number of calls.
#[test]
fn go_with_and_without_shortcuts() {
    let Some(go) = needed("go").filter(|_| is_possible()) else { return };
    let folder = Folder::new("repeat-go");
    let (source, program) = (folder.path("main.go"), folder.path("program"));
    std::fs::write(&source, GO).expect("the directory should be writable");
    let built = Command::new(go).args(["build", "-o", &program, &source]).env("GOFLAGS", "-mod=mod").status();
    assert!(built.expect("go should start").success());
    let (report, text) = Simulation::of(&folder, 1, &[&program]).run_twice();
    let (slow, same) = Simulation::of(&folder, 1, &[&program]).with("shortcuts", false.into()).run_twice();
    assert_eq!(text, same);
    assert!(text.starts_with("child"), "{text}");
    if cfg!(target_arch = "aarch64") {
        return; // only x86-64 has shortcuts
    }
    let count = |report: &Value, name: &str| report[name].as_f64().unwrap_or(0.0);
    assert!(count(&report, "shortcuts") > 0.0 && count(&slow, "shortcuts") == 0.0);
    assert!(count(&report, "calls") < count(&slow, "calls"));
}
