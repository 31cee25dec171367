//! Tests with real databases: leader election, data loss, recovery and deterministic replay.
use crate::support::{Folder, Simulation, is_possible, needed, python, skip};
use std::path::Path;

const HARNESS: &str = r#"
import http.client, json, socket, struct, subprocess, time
control = socket.create_connection(("10.0.0.254", 1)).makefile("rw")
def do(command, **more):
    control.write(json.dumps({"do": command, **more}) + "\n"); control.flush()
    return json.loads(control.readline())["ok"]
"#;

#[test]
fn etcd_elects_a_leader_when_one_is_cut_off() {
    let (Some(etcd), Some(python)) = (needed("etcd"), python()) else { return };
    if !is_possible() {
        return;
    }
    let script = HARNESS.to_string()
        + r#"
nodes = ["n1", "n2", "n3"]
def post(node, path, **body):
    try:
        connection = http.client.HTTPConnection(node, 2379, timeout=1)
        connection.request("POST", "/v3/" + path, json.dumps(body))
        return json.loads(connection.getresponse().read())
    except (OSError, http.client.HTTPException): return {}
def leader(among):
    while True:
        for node in among:
            status = post(node, "maintenance/status")
            if status.get("leader", "0") == status.get("header", {}).get("member_id"): return node
        time.sleep(0.05)
first = leader(nodes)
others = [node for node in nodes if node != first]
do("cut", fault="f", links=[link for other in others for link in ([first, other], [other, first])])
second = leader(others)
print("another" if second != first else "the same", "header" in post(second, "kv/put", key="aw==", value="dg=="))
print("header" in post(first, "kv/put", key="aw==", value="bG9zdA=="))
do("mend", fault="f"); time.sleep(3)
print({post(node, "kv/range", key="aw==")["kvs"][0]["value"] for node in nodes})
"#;
    let folder = Folder::new("stores-etcd");
    let cluster = "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380";
    let mut simulation = Simulation { programs: vec![], ..Simulation::of(&folder, 1, &[]) };
    for (i, node) in ["n1", "n2", "n3"].into_iter().enumerate() {
        let (clients, peers) = (format!("http://10.0.0.{}:2379", i + 1), format!("http://10.0.0.{}:2380", i + 1));
        let words = [&etcd, "--name", node, "--data-dir", "data", "--log-level", "error"];
        let clients = ["--listen-client-urls", &clients, "--advertise-client-urls", &clients];
        let peers = ["--listen-peer-urls", &peers, "--initial-advertise-peer-urls", &peers];
        let words = [&words[..], &clients, &peers, &["--initial-cluster", cluster]].concat();
        simulation = simulation.and(node, node, i as u64, &words);
    }
    let (_, text) = simulation.and("main", "harness", 1000, &[&python, "-B", "-c", &script]).run_twice();
    assert_eq!(text, "another True\nFalse\n{'dg=='}\n");
}

#[test]
fn redis_loses_unsynced_writes_on_power_loss() {
    let (Some(redis), Some(python)) = (needed("redis-server"), python()) else { return };
    if !is_possible() {
        return;
    }
    let script = HARNESS.to_string()
        + r#"
def connect():
    while True:
        try: return socket.create_connection(("n1", 6379))
        except OSError: time.sleep(0.1)
def call(*words):
    link.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w.encode()) for w in words))
    return link.recv(1000).split()[-1]
for policy in ("everysec", "always"):
    link = connect()
    call("CONFIG", "SET", "appendfsync", policy)
    for _ in range(700): call("INCR", policy)
    do("power", node="n1", loses="all"); do("start", name="redis"); time.sleep(1); link = connect()
    print(policy, int(call("GET", policy)) < 700)
"#;
    let folder = Folder::new("stores-redis");
    let (report, text) = Simulation { programs: vec![], ..Simulation::of(&folder, 1, &[]) }
        .and("redis", "n1", 0, &[&redis, "--appendonly", "yes", "--protected-mode", "no", "--save", ""])
        .and("main", "harness", 500, &[&python, "-B", "-c", &script])
        .run_twice();
    assert_eq!(text, "everysec True\nalways False\n", "{report}\n{}", folder.read("redis.log"));
}

/// Returns the directory of the PostgreSQL binaries, which Debian does not put on `PATH`.
fn postgresql() -> Option<String> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let folders = versions.map(|version| version.path().join("bin")).filter(|folder| folder.join("initdb").is_file());
    match folders.max() {
        Some(folder) => Some(folder.display().to_string()),
        None => needed("initdb").map(|program| program.trim_end_matches("/initdb").to_string()),
    }
}

#[test]
fn postgresql_recovers_what_was_committed() {
    let (Some(postgresql), Some(python)) = (postgresql(), python()) else { return };
    if !is_possible() {
        return;
    }
    // PostgreSQL refuses to run as root, so the script starts it as user 65534. On a host without
    // /etc/localtime, `initdb` would try every time zone unless `TZ` is set, which takes minutes under emulation.
    let script = HARNESS.to_string()
        + r#"
server = """
cd n1
if [ ! -d data ]; then
    initdb --no-sync --wal-segsize=1 --auth=trust --username=admin data && echo host all all all trust >> data/pg_hba.conf && sync
fi
exec postgres -D data -c listen_addresses=* -c unix_socket_directories= -c checkpoint_timeout=30s -c recovery_init_sync_method=syncfs
"""
do("start", name="server", node="n1", user=65534, argv=["/bin/sh", "-c", server], env={"PATH": POSTGRESQL + ":/usr/bin:/bin", "TZ": "UTC"})
def ask(*commands):
    words = [word for command in commands for word in ("-c", command)]
    while True:
        psql = subprocess.run([POSTGRESQL + "/psql", "-h", "n1", "-U", "admin", "-Atq", "postgres", *words], capture_output=True, text=True)
        if psql.returncode == 0: return psql.stdout.strip()
        time.sleep(0.5)
ask("CREATE TABLE t (k int PRIMARY KEY, v text)", "INSERT INTO t SELECT i, random() FROM generate_series(1, 1000) i")
print(ask("SELECT sum(v::float), gen_random_uuid(), now(), pg_backend_pid() FROM t"))
time.sleep(60)
for durability in ("off", "on"):
    ask(f"SET synchronous_commit = {durability}", "INSERT INTO t VALUES (0)")
    do("power", node="n1"); do("start", name="server")
    print(durability, ask("SELECT count(*) FROM t"))
"#;
    let script = format!("POSTGRESQL = {postgresql:?}\n{script}");
    let folder = Folder::new("stores-postgresql");
    let simulation = Simulation { programs: vec![], ..Simulation::of(&folder, 1, &[]) };
    let (report, text) = simulation.and("main", "harness", 0, &[&python, "-B", "-c", &script]).check_seeds();
    let log = folder.read("server.log");
    assert!(text.ends_with("\noff 1000\non 1001\n"), "{report}\n{text}{log}");
    assert!(log.contains("checkpoint complete"), "{log}");
}

const ZOOKEEPER: &str = "/usr/share/java/zookeeper.jar";

#[test]
fn zookeeper_elects_a_leader_when_one_is_killed() {
    let (Some(java), Some(python)) = (needed("java"), python()) else { return };
    if !Path::new(ZOOKEEPER).is_file() {
        return skip("zookeeper is not installed");
    }
    if !is_possible() {
        return;
    }
    let script = HARNESS.to_string()
        + r#"
nodes = ["n1", "n2", "n3"]
def mode(node):
    try:
        with socket.create_connection((node, 2181), 1) as server:
            server.sendall(b"srvr")
            return [line.split()[1] for line in server.makefile() if line.startswith("Mode: ")]
    except OSError: return []
def leader():
    while True:
        for node in nodes:
            if mode(node) == ["leader"]: return node
        time.sleep(0.1)
def text(value): return struct.pack(">i", len(value)) + value
class Session:
    def __init__(self, node):
        self.stream = socket.create_connection((node, 2181)).makefile("rwb")
        self.ask(struct.pack(">iqiq", 0, 0, 10000, 0) + text(bytes(16)))
    def ask(self, request):
        self.stream.write(text(request)); self.stream.flush()
        return self.stream.read(struct.unpack(">i", self.stream.read(4))[0])
    def call(self, operation, body):
        answer = self.ask(struct.pack(">ii", 1, operation) + body)
        return struct.unpack(">i", answer[12:16])[0] or answer[16:]
    def create(self, path, value):
        return self.call(1, text(path) + text(value) + struct.pack(">ii", 1, 31) + text(b"world") + text(b"anyone") + bytes(4))
    def get(self, path): return self.call(4, text(path) + bytes(1))[4:6]
first = leader()
session = Session(first)
print([session.create(b"/%d" % i, b"v%d" % i)[4:] for i in range(9)])
do("kill", node=first)
second = leader()
print("another" if second != first else "the same", Session(second).get(b"/5"), Session(second).create(b"/5", b""))
"#;
    let folder = Folder::new("stores-zookeeper");
    let mut simulation = Simulation { programs: vec![], ..Simulation::of(&folder, 1, &[]) };
    for (i, node) in ["n1", "n2", "n3"].into_iter().enumerate() {
        let data = folder.path(node);
        let settings = format!("tickTime=500\ninitLimit=10\nsyncLimit=5\nclientPort=2181\ndataDir={data}\n");
        let servers: String = (1..=3).map(|i| format!("server.{i}=10.0.0.{i}:2888:3888\n")).collect();
        let command = format!(
            "echo {} > myid; echo 'admin.enableServer=false\n{settings}{servers}' > settings
            exec {java} -XX:TieredStopAtLevel=1 -cp {ZOOKEEPER} org.apache.zookeeper.server.quorum.QuorumPeerMain ./settings",
            i + 1
        );
        simulation = simulation.and(node, node, 0, &["/bin/sh", "-c", &command]);
    }
    let (report, text) = simulation.and("main", "harness", 1000, &[&python, "-B", "-c", &script]).check_seeds();
    let written: Vec<String> = (0..9).map(|i| format!("b'/{i}'")).collect();
    assert_eq!(text, format!("[{}]\nanother b'v5' -110\n", written.join(", ")), "{report}");
}
