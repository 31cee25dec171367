"""Scalars in YAML files and options arrive as they were typed, also through the plan.yaml of a run."""

import json
import pickle
import random

import pytest
import yaml

from splitbrain.harness.basics import options, yaml_files
from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.options import JsonText, conform, json_text
from splitbrain.harness.basics.units import duration_s, rate_kbit, size_bytes
from splitbrain.harness.cli.check import options_of
from splitbrain.harness.gate import baseline, claims_file
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, load

NUMBERS = ["1.10", "027", "12:30", "1e3", "1.0e+3", "0x10", "0b11", "1_000", "+5", ".5", ".inf", "7"]
TEXTS = [*NUMBERS, "yes", "No", "on", "OFF", "true", "~", "null", "=", "2024-01-02", "2024-13-01"]


def plan_of(folder, text):
    (folder / "plan.yaml").write_text(text)
    return Plan.build({}, folder / "plan.yaml")


def stored(folder, plan):
    """The plan as `replay`, a simulation and a worker process get it."""
    (folder / "stored.yaml").write_text(plan.to_yaml())
    return [load(folder / "stored.yaml"), pickle.loads(pickle.dumps(plan))]


@pytest.mark.parametrize("text", TEXTS)
def test_text_fields_of_a_target_file(tmp_path, text):
    (tmp_path / "kv.YML").write_text(
        f"name: {text}\ncommand: [server, {text}]\nenvironment: {{A: {text}, {text}: b}}\nfiles: {{a: {text}}}\n"
        "client: {http: {read-write: {read: {request: GET /a}, "
        f"write: {{request: PUT /a, headers: {{X: {text}}}}}}}}}}}\n"
    )
    plan = plan_of(tmp_path, "target: kv.YML")
    for each in (plan, *stored(tmp_path, plan)):
        program = each.target.options["program"]
        assert each.target.name == text
        assert program["command"] == ["server", text]
        assert program["environment"] == {"A": text, text: "b"}
        assert program["files"] == {"a": text}
        assert program["client"]["http"]["read-write"]["write"]["headers"] == {"X": text}


@pytest.mark.parametrize("text", NUMBERS)
def test_numbers_in_a_body_keep_their_spelling(tmp_path, text):
    requests = f"read: {{request: GET /a}}, write: {{request: PUT /a, body: {{v: [{text}]}}}}"
    client = f"{{http: {{read-write: {{{requests}}}}}}}"
    plan = plan_of(tmp_path, f"target: {{name: kv, program: {{command: server, client: {client}}}}}")
    for each in (plan, *stored(tmp_path, plan)):
        sent = json_text(each.target.options["program"]["client"]["http"]["read-write"]["write"]["body"])
        assert sent.replace('"', "") == f"{{v: [{text}]}}"
        assert json.loads(sent)


def test_a_value_that_a_comma_cuts_is_refused(tmp_path):
    with pytest.raises(PlanError, match=r"environment\.b"):
        plan_of(tmp_path, "target: {name: kv, program: {command: server, environment: {PEERS: a,b}}}")


def test_json_has_only_its_own_constants():
    body = yaml_files.parse("{on: [no, true, null, 1.10, 027, 2024-01-02], 1: 2}", "f", JsonText).value
    assert json_text(body) == '{"on": ["no", true, null, 1.10, "027", "2024-01-02"], "1": 2}'


@pytest.mark.parametrize(
    "target", ["{name: redis, version: 7.10}", "{redis: {version: 7.10}}", "{name: redis, options: {version: 7.10}}"]
)
def test_versions(tmp_path, target):
    plan = plan_of(tmp_path, f"target: {target}\npackages: [{{pypi: a, version: 1.20}}]")
    assert plan.target.options == {"version": "7.10"}
    assert plan.packages[0].version == "1.20"
    assert stored(tmp_path, plan)[0] == plan


def test_claims_files_and_baselines(tmp_path):
    (tmp_path / "claims.yaml").write_text(
        "defaults: {seeds: 1e1, time: 1m30s, nemeses: [{name: kill, interval: '2'}]}\n"
        "claims: [{id: 1.10, target: raft, nodes: '3', expect: {availability: {min: 9e-1}}}]"
    )
    [case] = claims_file.load(tmp_path / "claims.yaml")
    assert (case.name, case.wanted, case.plan.time, case.plan.nodes) == ("1.10", 10, 90, 3)
    assert case.expect.options == {"min": 0.9}
    (tmp_path / "baseline.yaml").write_text("accepted: [{claim: 1.10, anomaly: a, reason: no, expires: 2030-01-02}]")
    [accepted] = baseline.load(tmp_path / "baseline.yaml")
    assert (accepted.claim, accepted.reason, accepted.expires.year) == ("1.10", "no", 2030)


def test_numbers_in_quotes_with_an_exponent_or_a_leading_zero(tmp_path):
    plan = plan_of(
        tmp_path,
        "target: raft\nnodes: 010\nseed: 1e3\nwatchdog: yes\nworkload: {name: register, rate: '5e1', keys: '2'}\n"
        "expect: [{lost_writes: '0'}]",
    )
    assert (plan.nodes, plan.seed, plan.watchdog, plan.expect) == (10, 1000, True, [{"lost_writes": 0}])
    assert plan.workload.options == {"rate": 50, "keys": 2}
    assert resolve(plan.model_copy(update={"expect": []})).plan.nodes == 10
    assert options.integer("a", "b", "1e2", min=0, max=100) == 100
    assert options.chance("a", "b", "1e-1") == options.chance("a", "b", "10 %") == 0.1


def test_options_are_read_by_the_signature_of_the_plugin():
    def plugin(*, label: str, limit: int, strict=False, ratio=None, country="DE"): ...

    words = ["label=1.10", "limit=1e3", "strict='no'", "ratio=0.50", "country=NO"]
    read = options_of(words, options.options_of(plugin))
    assert read == {"label": "1.10", "limit": 1000, "strict": False, "ratio": 0.5, "country": "NO"}
    assert f"{read['ratio']}" == "0.50"


@pytest.mark.system
def test_what_earlier_releases_stored_keeps_its_meaning():
    generator = random.Random(1)
    leaves = [*TEXTS, "", 0, -3, 1.1, 1e20, 1e-7, 1 << 70, True, False, None]

    def value(depth):
        if depth == 0 or generator.random() < 0.3:
            return generator.choice(leaves)
        inner = [value(depth - 1) for _ in range(3)]
        return generator.choice([inner, dict(zip(generator.sample([*TEXTS, 200], 3), inner, strict=True))])

    for _ in range(40):
        written = value(3)
        assert json.dumps(yaml_files.parse(yaml.safe_dump(written, sort_keys=False), "f").value) == json.dumps(written)


def test_two_spellings_of_a_key_are_refused(tmp_path):
    with pytest.raises(PlanError, match=r"f:3: '0x10' is given twice"):
        yaml_files.parse("a:\n  16: x\n  0x10: y", "f")
    with pytest.raises(PlanError, match="'keys' is set both"):
        plan_of(tmp_path, "target: raft\nworkload: {name: register, keys: 1, options: {keys: 2}}")
    assert yaml_files.parse("a: &a {1: x, b: y}\nc: {<<: *a, 1: z}", "f").value["c"] == {1: "z", "b": "y"}
    assert conform({"a": "1"}, dict[str, int]) == {"a": 1}


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("1m30s", 90),
        ("1h 2m 3.5s", 3723.5),
        ("1s500ms", 1.5),
        ("1e3ms", 1),
        ("5e-1", 0.5),
        (".5s", 0.5),
        ("2 min", 120),
    ],
)
def test_durations(text, seconds):
    assert duration_s(text) == seconds


@pytest.mark.parametrize("text", ["1m30", "30s1m", "1s1s", "1M", "-1s", "-1", "1,5s", "1e999", "nan", "", "9" * 400])
def test_ambiguous_durations_are_refused(text):
    with pytest.raises(UsageError, match="not a duration"):
        duration_s(text)


def test_sizes_and_rates_with_an_exponent():
    assert (size_bytes("1e3"), size_bytes("1e1KB"), rate_kbit("1e3kbit")) == (1000, 10240, 1000)
