//! Tests that the same seed reproduces a run exactly, and that a different seed does not.
use crate::support::{Folder, Simulation, check_determinism, compile, is_possible, python};

const PYTHON: &str = r#"
import asyncio, os, random, subprocess, threading, time, uuid
start = time.monotonic()
def say(*words): print(round(time.monotonic() - start, 6), *words, flush=True)
say(random.random(), os.urandom(8).hex(), uuid.uuid4(), hash("word"), os.getpid(), time.time())
time.sleep(3600)
done = []
threads = [threading.Thread(target=lambda i=i: (time.sleep(0.01 * (i % 3)), done.append(i))) for i in range(9)]
for t in threads: t.start()
for t in threads: t.join()
say(done, subprocess.run(["/bin/sh", "-c", "sleep 2; echo $$"], capture_output=True).stdout)
async def main():
    async def serve(reader, writer):
        writer.write((await reader.readline()).upper()); writer.close()
    await asyncio.start_server(serve, "0.0.0.0", 80)
    async def ask(i):
        await asyncio.sleep(random.random() / 100)
        reader, writer = await asyncio.open_connection("n1", 80)
        writer.write(b"%d\n" % i); answer = await reader.read(); writer.close()
        say(answer)
    await asyncio.gather(*(ask(i) for i in range(20)))
asyncio.run(main())
"#;

#[test]
fn shell() {
    let script = "date; sleep 86400; date; ls / | wc -l; (sleep 1; echo behind) & wait; head -c 8 /dev/urandom | od -x";
    let Some(text) = check_determinism("shell", &["/bin/sh", "-c", script]) else { return };
    assert!(text.starts_with("Thu Jan  1 00:00:00 UTC 2026\nFri Jan  2 00:00:00 UTC 2026\n"), "{text}");
    assert!(text.contains("behind"));
}

#[test]
fn python_threads_processes_and_sockets() {
    let Some(python) = python() else { return };
    let Some(text) = check_determinism("python", &[&python, "-B", "-c", PYTHON]) else { return };
    assert!(text.lines().count() == 22 && text.contains("b'19\\n'"), "{text}");
}

/// Covers threads, child processes, signals and every kind of socket.
#[test]
fn c() {
    let folder = Folder::new("repeat-c-program");
    let Some(text) = check_determinism("c", &[&compile("mixture", &folder)]) else { return };
    assert!(text.ends_with("the end\n"), "{text}");
}

/// Namespaces are unavailable in many containers. Everything then still works, but process IDs are nondeterministic.
#[test]
fn without_namespaces() {
    if !is_possible() {
        return;
    }
    let folder = Folder::new("repeat-without-namespaces");
    let words = ["/bin/sh", "-c", "sleep 60; (sleep 5; echo child) & wait; echo done"];
    let simulation = Simulation::of(&folder, 1, &words).with("namespaces", false.into());
    let (report, text) = simulation.run();
    assert_eq!(text, "child\ndone\n");
    assert!(report["chance"].to_string().contains("namespaces"), "{report}");
}
