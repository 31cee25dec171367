//! Tests of noise: stalls of threads, splits of TCP data, and the arrival of held segments.
use crate::support::{Folder, Simulation, chance, compile, is_possible, python};
use serde_json::{Value, json};

fn parsed((report, text): (Value, String)) -> Value {
    assert_eq!(chance(&report), "{}");
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}\n{report}"))
}

#[test]
fn a_bisection_finds_the_stall_that_loses_an_update() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("noise-stalls");
    let program = compile("unlocked", &folder);
    let mut places = vec![
        ("write", json!({"call": "write", "file": "journal", "data": "replacing"})),
        ("pread", json!({"call": "pread64", "file": "journal", "data": null})),
    ];
    if cfg!(target_arch = "x86_64") {
        places.push(("lock", json!({"call": null, "file": "libc.so.6", "data": null})));
    }
    for (argument, place) in places {
        let with = |stalls| Simulation::of(&folder, 1, &[&program, argument]).with("noise", json!({"stalls": stalls}));
        assert_eq!(parsed(with(json!(false)).run())["lost"], 0);
        let all = parsed(with(json!(true)).run_twice());
        assert_ne!(all["lost"], 0);
        let count = all["noise"]["ok"]["stalls"]["count"].as_u64().expect("the stalls should be counted");
        let run = |limit: u64| parsed(with(json!(limit)).run());
        let fewest = Vec::from_iter(0..=count).partition_point(|limit| run(*limit)["lost"] == 0);
        let last = &run(fewest as u64)["noise"]["ok"]["stalls"]["last"];
        assert!(["call", "file", "data"].iter().all(|field| last[field] == place[field]), "{last}");
        assert_eq!(last["instruction"].is_u64(), argument == "lock", "{last}");
    }
}

/// Runs a sender on `n2`, and returns each piece that `n1` reads, with its time in milliseconds.
fn pieces(name: &str, noise: Value, sending: &str) -> Option<Vec<(u64, String)>> {
    const RECEIVER: &str = r#"
import json, socket, time
s = socket.create_server(("", 80)).accept()[0]
start = time.monotonic()
print(json.dumps([(round(1000 * (time.monotonic() - start)), data.decode()) for data in iter(lambda: s.recv(9999), b"")]))
"#;
    const SENDER: &str = r#"
import json, socket, time
control = socket.create_connection(("10.0.0.254", 1)).makefile("rw")
def do(command, **more): print(json.dumps({"do": command, **more}), file=control, flush=True); control.readline()
def send(text, pause_s): s.sendall(text.encode()); time.sleep(pause_s)
s = socket.create_connection(("n1", 80))
do("begin-noise", seed=1)
"#;
    let python = python().filter(|_| is_possible())?;
    let (folder, sender) = (Folder::new(&format!("noise-{name}")), SENDER.to_string() + sending);
    let simulation = Simulation::of(&folder, 1, &[&python, "-BIS", "-c", RECEIVER]).with("noise", noise);
    let output = parsed(simulation.and("sender", "n2", 1000, &[&python, "-BIS", "-c", &sender]).run());
    Some(serde_json::from_value(output).expect("the receiver should print its pieces"))
}

fn joined(pieces: &[(u64, String)]) -> String {
    pieces.iter().map(|(_, text)| text.as_str()).collect()
}

#[test]
fn writes_are_split_and_joined_but_never_changed() {
    // The last writes are still withheld when the connection ends.
    let sending = r#"for n in range(120): send(f"line {n}\n", 0.003 * (n < 100))"#;
    let Some(whole) = pieces("whole", json!({}), sending) else { return };
    let Some(split) = pieces("split", json!({"splits": true}), sending) else { return };
    assert!(whole[..100].iter().all(|(_, text)| text.ends_with('\n') && text.lines().count() == 1));
    assert_eq!(joined(&split), joined(&whole));
    assert!(split.iter().any(|(_, text)| !text.ends_with('\n')));
    assert!(split[..100].iter().any(|(_, text)| text.lines().count() > 1));
}

#[test]
fn held_segments_arrive_early_or_late_and_with_gaps() {
    // Each round takes five seconds. The cut ends after 1.5 s, and the next retransmission is due after 3 s.
    let sending = r#"
for _ in range(12):
    start = time.monotonic()
    do("cut", fault="f", links=[["n2", "n1"]]); send("a", 0); send("b", 1.5); do("mend", fault="f")
    time.sleep(start + 5 - time.monotonic())
"#;
    let Some(usual) = pieces("usual", json!({}), sending) else { return };
    let Some(staggered) = pieces("staggered", json!({"stagger_held": true}), sending) else { return };
    assert!(usual.iter().all(|(ms, _)| (3000..3050).contains(&(ms % 5000))), "{usual:?}");
    assert_eq!(joined(&staggered), "ab".repeat(12));
    assert!(staggered.iter().all(|(ms, _)| ms % 5000 >= 1500), "{staggered:?}");
    assert!(staggered.iter().any(|(ms, _)| ms % 5000 < 2000), "{staggered:?}");
    assert!(staggered.iter().any(|(ms, _)| ms % 5000 >= 3000), "{staggered:?}");
    assert!(staggered.chunks(2).all(|round| round[1].0 - round[0].0 >= 7), "{staggered:?}");
}
