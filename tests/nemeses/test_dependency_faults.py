"""The nemeses `dependency`, `exchange` and `exchange-kill`, each against a mistake that needs it."""

import asyncio
import json
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import splitbrain
from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.cluster import Network
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.nemesis_options import aimed
from splitbrain.harness.plans.plan import Plan
from splitbrain.nemeses.dependency import Dependency
from splitbrain.nemeses.exchange import Exchange, ExchangeKill
from splitbrain.reports.finding import write_finding
from tests.support.supervised import needs_supervisor

FAULTS: dict[str, dict[str, Any]] = {
    **{kind: {"name": "dependency", "behaviours": kind} for kind in ("stall", "reset", "vanish", "vanish-caller")},
    **{kind: {"name": "dependency", "behaviours": kind} for kind in ("dns", "dns-timeout")},
    "delay": {"name": "dependency", "behaviours": "delay", "delay": "420ms"},
    **{kind: {"name": "exchange", "behaviours": kind} for kind in ("lose-request", "lose-reply", "delay-request")},
    "delay-reply": {"name": "exchange", "behaviours": "delay-reply", "delay": "1.5s"},
    "kill-caller": {"name": "exchange-kill", "sides": "caller", "callers": "worker"},
    "kill-callee": {"name": "exchange-kill", "sides": "callee", "callers": "worker"},
}

MISTAKES = [
    # The fault, the mistake that it exposes, the symptom, and a related fault that does not expose the mistake.
    ("delay", "times-lease-from-reply", "used an expired lease", "reset"),
    ("stall", "gives-up", "an order was lost", "vanish"),
    ("reset", "expects-only-timeouts", "ConnectionResetError", "delay"),
    ("vanish", "waits-forever", "no more orders are booked", "stall"),
    ("vanish-caller", "serves-one-at-a-time", "no more orders are booked", "vanish"),
    ("dns", "expects-names", "gaierror", "stall"),
    ("dns-timeout", "expects-names", "gaierror", "reset"),
    ("lose-request", "assumes-success", "an order was lost", "lose-reply"),
    ("lose-reply", "new-key-per-attempt", "an order was booked twice", "lose-request"),
    ("delay-request", "remembers-one-key", "an order was booked twice", "lose-reply"),
    ("delay-reply", "keeps-connection", "took the reply to another request", "lose-request"),
    ("kill-caller", "new-keys-after-restart", "an order was booked twice", "kill-callee"),
    ("kill-callee", "books-after-replying", "an order was lost", "kill-caller"),
]

SEEDS = range(1, 9)
"""A fault chooses among the kinds of message, and three of the ledger's four kinds of reply belong to TLS itself."""


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("orders")
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-"]
    made = subprocess.run(["openssl", "req", "-x509", *key, "-subj", "/CN=ledger"], capture_output=True, check=True)
    (folder / "ledger.pem").write_bytes(made.stdout)
    return Path(shutil.copy(Path(__file__).with_name("order_service.py"), folder))


def orders(program: Path, runs: Path, bug: str, fault: str, seed: int = 1) -> Any:
    def command(role: str) -> list[str]:
        return [str(Path(sys.executable).resolve()), "-IS", str(program), role, "{data}", bug]

    roles = {
        "ledger": {"count": 1, "command": command("ledger"), "port": 7000},
        "worker": {"count": 1, "command": command("worker"), "port": None, "environment": {"RES_OPTIONS": "timeout:1"}},
        "tester": {"idle": True},
    }
    roles["worker"]["after"] = ["ledger"]
    test = [
        {"command": command("watch"), "node": "tester"},
        {"command": command("check"), "node": "ledger", "when": "final", "local": True},
    ]
    file = runs / f"{bug}.yaml"
    file.write_text(json.dumps({"roles": roles, "spare": ["tester"], "test": test}))
    nemesis = FAULTS[fault]
    # An exchange may be part of a handshake, so it takes several faults to hit an order.
    faults, lasts_s = (1, 5) if nemesis["name"] == "dependency" else (3, 3)
    times = {f"{nemesis['name']}-{i + 1}": {"at": 1.5 + 5 * i, "lasts": lasts_s} for i in range(faults)}
    load_s = (lasts_s + 2) * faults + 1
    return splitbrain.run(str(file), runs=runs, nemeses=[nemesis], fault_times=times, time=load_s, settle=1, seed=seed)


def said(outcome: Any) -> str:
    return "".join(log.read_text() for log in outcome.folder.path.glob("logs/*/*.log"))


@pytest.mark.long
@needs_supervisor
@pytest.mark.parametrize(("fault", "bug", "symptom", "related"), MISTAKES)
def test_a_mistake_needs_its_fault(
    program: Path, tmp_path: Path, fault: str, bug: str, symptom: str, related: str
) -> None:
    outcomes = ((seed, orders(program, tmp_path, bug, fault, seed)) for seed in SEEDS)
    seed, failed = next((seed, outcome) for seed, outcome in outcomes if outcome.verdict is not Verdict.PASS)
    assert failed.verdict is Verdict.FAIL and symptom in said(failed)
    assert orders(program, tmp_path, "none", fault, seed).verdict is Verdict.PASS
    assert orders(program, tmp_path, bug, related, seed).verdict is Verdict.PASS


@pytest.mark.system
@needs_supervisor
def test_a_lost_reply_is_found_through_tls_and_described(program: Path, tmp_path: Path) -> None:
    failed = orders(program, tmp_path, "new-key-per-attempt", "lose-reply")
    assert failed.verdict is Verdict.FAIL and "an order was booked twice" in said(failed)
    assert " bytes from ledger1:7000 to worker1" in write_finding(failed.folder.path).read_text()


@pytest.mark.system
@pytest.mark.parametrize(
    ("kind", "counter"), [("delay", "delayed_packets"), ("stall", "dropped_packets"), ("loss", "lost_packets")]
)
def test_python_stores_get_delays_and_stalls(tmp_path: Path, kind: str, counter: str) -> None:
    nemeses = [{"name": "dependency", "behaviours": kind, "interval": 1}]
    workload = {"name": "register", "rate": 20}
    outcome = splitbrain.run("raft", runs=tmp_path, nemeses=nemeses, workload=workload, nodes=3, time=8, seed=1)
    assert outcome.verdict is Verdict.PASS
    assert any(one["measured"].get(counter) for fault in outcome.faults for one in fault["nodes"].values())


@pytest.mark.system
@pytest.mark.parametrize("name", ["dependency", "exchange", "exchange-kill"])
def test_a_missing_mechanism_is_a_usage_error(tmp_path: Path, name: str) -> None:
    with pytest.raises(Unsupported, match="have no connections"):
        splitbrain.run("raft", runs=tmp_path, nemeses=[name])


def test_the_faults_are_injected_only_on_request() -> None:
    plan = Plan.build({"target": "raft", "cluster": {"name": "sim", "programs": True}, "nemeses": ["all"]})
    assert {"dependency", "exchange", "exchange-kill"}.isdisjoint(resolve(plan).plan.families)


SHOP = System(
    (
        SystemNode("api-1", "api"),
        SystemNode("api-2", "api"),
        SystemNode("db", "db"),
        SystemNode("bank", "bank", spared=frozenset({"kill"})),
        SystemNode("tests", "tests", spared=frozenset({"all"})),
    )
)
IN_USE = [("api-1", "bank"), ("api-1", "db"), ("api-2", "db"), ("tests", "api-1")]


class Observed(Network):
    async def dependencies(self) -> Any:
        return IN_USE

    conversations = disrupt = intercept = dependencies


def chosen(nemesis: Any, options: dict[str, Any], **draw: Any) -> list[Any]:
    cluster = SimpleNamespace(nodes=SHOP.names, network=Observed())
    restricted: Any = aimed(nemesis, SHOP, options)
    return [asyncio.run(restricted.choose(cluster, {"seed": seed, **draw})) for seed in range(30)]


@pytest.mark.parametrize(
    ("own", "aim", "expected"),
    [
        ({}, {}, {(link,) for link in IN_USE[:3]}),
        ({}, {"roles": "db"}, {(("api-1", "db"),), (("api-2", "db"),)}),
        ({"callers": "api", "callees": "db"}, {}, {(("api-1", "db"), ("api-2", "db"))}),
        ({"callers": "api"}, {"spare": "db"}, {(("api-1", "bank"), ("api-2", "bank"))}),
    ],
)
def test_a_fault_picks_dependencies_that_are_in_use(own: dict[str, Any], aim: dict[str, Any], expected: Any) -> None:
    assert {tuple(one["links"]) for one in chosen(Dependency(**own), aim)} == expected


def test_only_the_killed_side_must_not_be_spared() -> None:
    assert {one["node"] for one in chosen(ExchangeKill(), {}, side="callee")} == {"db", "api-1"}
    assert {one["node"] for one in chosen(ExchangeKill(callees="bank"), {}, side="callee")} == {"api-1"}


@pytest.mark.parametrize(
    ("nemesis", "options", "message"),
    [
        (Dependency, {"callers": "apo"}, "dependency: callers: there is no role or node 'apo': did you mean"),
        (Dependency, {"callees": "clients"}, "there is no role or node 'clients'"),
        (Dependency, {"callers": "clients", "behaviours": "dns"}, "only the lookups of nodes"),
        (Dependency, {"behaviours": "rate", "rate": 5}, "dependency: rate: 5 is not a rate"),
        (Dependency, {"behaviours": "slice", "size": 0}, "at least 1 byte"),
        (Dependency, {"behaviours": "truncate", "size": -1}, "dependency: size: -1 is not a size"),
        (Dependency, {"direction": "up"}, "direction must be requests, replies or both"),
        (Dependency, {"callees": [1]}, "callees must be a role, a node or a list of them"),
        (Dependency, {"behaviours": [["stall"]]}, "behaviours must be one or more of delay, stall"),
        (Dependency, {"callers": "db", "callees": "db"}, "needs a caller and a different callee"),
        (Exchange, {"callers": "tests"}, "neither of which is spared"),
        (Exchange, {"endings": "never"}, "endings must be one or more of reset, silence"),
        (ExchangeKill, {"callers": "clients", "sides": "caller"}, "needs a caller and a different callee"),
    ],
)
def test_bad_options_are_refused(nemesis: Any, options: dict[str, Any], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        restricted: Any = aimed(nemesis(**options), SHOP, {})
        restricted.check_nodes(SHOP.names)
