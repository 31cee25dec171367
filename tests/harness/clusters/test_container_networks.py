"""Names, networks and shared sockets of simulated containers."""

import json
from pathlib import Path
from typing import Any

import pytest

import splitbrain
from tests.support import images
from tests.support.supervised import needs_namespaces

PROBE = ["perl", "/probe.pl"]

EXPECTED = {
    "web": {
        "tcp('db', 5432)": "unknown",
        "tcp('10.5.0.9', 5432)": "Connection timed out",
        "tcp('api', 80)": "api",
        "records('api', $DATAGRAM)": "3",
        "records('API.shop_front', $STREAM)": "3",
        "records('api.shop_back', $DATAGRAM)": "0",
        "records('shop-api-2', $DATAGRAM)": "1",
        "my %seen = map +(address('api'), 1), 1..30; keys %seen": "3",
        "tcp('backend', 80)": "api",
        "join '.', unpack 'C4', address('partner')": "192.0.2.7",
        "unix('/sockets/db.sock')": "db",
        "slurp('/etc/resolv.conf') =~ /^nameserver 127.0.0.11$/m": "1",
        r"slurp('/proc/net/route') =~ /^eth0\t00000000\t/m": "1",
    },
    "api-1": {
        "tcp('shop-db-1', 5432)": "db",
        "tcp('primary', 5432)": "db",
        "tcp('backend', 80)": "unknown",
        "tcp('db', 9187)": "exporter",
        "gethostbyaddr address('db'), $INET": "shop-db-1.shop_back",
    },
    "exporter": {
        "tcp('127.0.0.1', 5432)": "db",
        "tcp('api', 80)": "api",
        "slurp('/etc/hostname') =~ s/\n//r": "db",
        "join ' ', sort(slurp('/proc/net/tcp') =~ /00000000:(....) 00000000:0000 0A/g)": "1538 23E3",
    },
    "db": {"slurp('/proc/net/unix') =~ m{00010000 0001 01 +\\d+ /sockets/db.sock}": "1"},
    "alone": {
        "tcp('127.0.0.1', 80)": "alone",
        "tcp('10.5.0.9', 5432)": "Network is unreachable",
        "join ' ', slurp('/proc/net/dev') =~ /(\\w+):/g": "lo",
    },
}


@pytest.mark.system
@needs_namespaces
def test_containers_see_their_networks_as_in_docker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    script = images.entry("probe.pl", Path(__file__).with_name("network_probe.pl").read_bytes())
    image = images.oci_archive(tmp_path / "image.tar", images.programs("perl"), images.layer([script]))

    def service(answer: str, *where: object, **fields: Any) -> dict[str, Any]:
        command = [*PROBE, "serve", *map(str, where)]
        return {"image": image, "command": command, "environment": {"ANSWER": answer}, **fields}

    shared = ["sockets:/sockets"]
    back = {"back": {"ipv4_address": "10.5.0.9", "aliases": ["primary"]}}
    hosts = ["partner:192.0.2.7"]
    services = {
        "web": service("web", 80, networks=["front"], links=["api:backend"], extra_hosts=hosts, volumes=shared),
        "api": service("api", 80, networks=["front", "back"], scale=3),
        "db": service("db", 5432, "/sockets/db.sock", networks=back, volumes=shared),
        "exporter": service("exporter", 9187, network_mode="service:db"),
        "alone": service("alone", 80, network_mode="none"),
    }
    tests = [
        {"node": node, "name": node, "when": "once", "command": [*PROBE, "probe", *probes]}
        for node, probes in EXPECTED.items()
    ]
    networks = {"front": {}, "back": {"ipam": {"config": [{"subnet": "10.5.0.0/24"}]}}}
    project = {"name": "shop", "services": services, "networks": networks, "volumes": {"sockets": {}}}
    text = json.dumps(project | {"x-splitbrain": {"test": tests}}).replace("$", "$$")
    (tmp_path / "compose.yaml").write_text(text)

    outcome = splitbrain.run(str(tmp_path / "compose.yaml"), runs=tmp_path, time=10, settle=0, seed=1)
    for node, probes in EXPECTED.items():
        lines = (outcome.folder.path / "logs" / node / f"command-{node}.log").read_text().splitlines()
        assert dict(zip(probes, lines, strict=False)) == probes


@pytest.mark.system
@needs_namespaces
def test_a_container_returns_under_its_name_with_another_address(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    script = images.entry("probe.pl", Path(__file__).with_name("network_probe.pl").read_bytes())
    image = images.oci_archive(tmp_path / "image.tar", images.programs("perl"), images.layer([script]))
    services = {
        "db": {"image": image, "command": [*PROBE, "serve", "5432"], "environment": {"ANSWER": "db"}},
        "web": {"image": image, "command": ["perl", "-e", "gethostbyname 'db' while sleep 1"]},
    }
    probes = ["tcp('db', 5432)", "join '.', unpack 'C4', address('db')"]
    tests = [
        {"node": "web", "name": "load", "when": "once", "command": ["perl", "-e", "sleep 4"]},
        {"node": "web", "name": "web", "when": "final", "command": [*PROBE, "probe", *probes]},
    ]
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": services, "x-splitbrain": {"test": tests}}))

    move = {"at": "2s", "lasts": "50ms", "kill": {"targets": ["db"], "address": "new"}}
    outcome = splitbrain.run(str(tmp_path / "compose.yaml"), runs=tmp_path, time=4, settle=0, seed=1, script=[move])
    moved = outcome.faults[0]["nodes"]["db"]["measured"]
    assert moved["address"] != moved["former_address"]
    lines = (outcome.folder.path / "logs" / "web" / "command-web.log").read_text().splitlines()
    assert lines[:2] == ["db", moved["address"]]
