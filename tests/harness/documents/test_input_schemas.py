"""The schemas of plans, claims files, baselines and target files agree with `lint`."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.cli import lint as cli_lint
from splitbrain.harness.cli import new
from tests.harness.documents.validation import ROOT, SCHEMAS, as_json, defect

SHORT_FORMS = [
    ("plan", "{target: 'quorum:n=3', nodes: '3', time: 1m30s, settle: 2, keep-quorum: 'yes', load_seed: null}"),
    ("plan", "{target: {sync_replicas: {batch-ms: 2}}, nemeses: [kill, {pause: }, {name: partition, lasts: 1s}]}"),
    ("plan", "{target: {name: quorum, options: {n: 3}}, nemeses: [{standard: {interval: 1s}}], value_size: 1KB}"),
    ("plan", "{target: raft, expect: [{lost-writes: 0}, {staleness: 2s}, {not: {availability: {min: 0.9}}}]}"),
    ("plan", "{target: raft, script: [{at: 1, lasts: 1s, kill: {targets: [n1]}}, {at: 3s, lasts: 1s, pause: }]}"),
    ("plan", "{target: {name: redis, program: {command: sleep 9}}}"),
    ("plan", "{contenders: [raft, {name: quorum, n: 3, label: three}], seeds: 2}"),
    ("claims", "{defaults: {target: [raft, paxos], nemeses: [kill]}, claims: [linearizable, {lost_writes: 0}]}"),
    ("claims", "{claims: [{id: 1, target: raft, nemeses: [[kill], [pause]], expect: {not: linearizable}}]}"),
    ("baseline", "accepted: [{claim: a, anomaly: lost-write, reason: known, issue: 12, expires: 2030-01-31}]"),
    ("target", "{command: [sleep, 9], port: '${KV_PORT:-80}', restart: no, environment: {A: 1.10, B: yes}}"),
    ("target", "{command: sleep 9, setup: [ls, [ls, /]], test: ls, ready: /health, spare: n1, ready-timeout: 5}"),
    ("target", "{roles: {a: {programs: {b: sleep 9}}, c: {command: sleep 9, port: 1, after: a}}, clients: c}"),
    ("target", "{command: sleep 9, files: {a: {from: file.yaml}}, replica: ls, operator: {list: ls}}"),
    ("target", "{command: sleep 9, client: redis, drop_claims: no_crash, trials: [{nemeses: [kill], time: 5}]}"),
    ("target", "{command: sleep 9, client: {postgresql: {password: 0123}}, claims: [{expect: serializable}]}"),
    ("target", "{command: sleep 9, api: {openapi: /api.json, allow: lost-update, skip: /users}}"),
    ("target", "{command: sleep 9, api: /api.json}"),
]

MISTAKES = [
    ("plan", "{target: raft, failures: [kill]}"),
    ("plan", "{target: raft, nemeses: kill}"),
    ("plan", "{target: raft, claim: {availability: {minimum: 0.9}}}"),
    ("plan", "{target: raft, faults: [{name: kill, intervall: 1s}]}"),
    ("plan", "{target: raft, nodes: 0}"),
    ("plan", "{target: raft, time: long}"),
    ("plan", "{target: raft, keep_quorum: maybe}"),
    ("plan", "{target: raft, nemeses: [{name: kill, intervall: 1s}]}"),
    ("plan", "{target: raft, workload: {register: {key: 3}}}"),
    ("plan", "{target: raft, expect: [{availability: {minimum: 0.9}}]}"),
    ("plan", "{target: raft, script: [{at: 1s, last: 1s, kill: {}}]}"),
    ("claims", "{default: {target: raft}, claims: [linearizable]}"),
    ("claims", "{defaults: {target: raft}, claims: [{expects: linearizable}]}"),
    ("claims", "{defaults: {target: raft}, claims: [{seeds: 5}]}"),
    ("baseline", "accepted: [{claim: a, anomaly: lost-write}]"),
    ("baseline", "accepted: [{claim: a, anomaly: lost-write, reason: known, expires: soon}]"),
    ("target", "{command: sleep 9, enviroment: {}}"),
    ("target", "{roles: {db: {command: sleep 9, replicas: 3}}}"),
    ("target", "{command: sleep 9, test: [{command: ls, when: finally}]}"),
    ("target", "{command: sleep 9, client: {comand: ls}}"),
    ("target", "{command: sleep 9, client: {postgresql: {username: app}}}"),
    ("target", "{services: {db: {image: 'oci:absent'}}, x-splitbrain: {tests: [ls]}}"),
    ("target", "{compose: compose.yaml, roles: {}}"),
]


def lint(text: str, folder: Path) -> list[str]:
    (folder / "compose.yaml").write_text("services: {db: {image: 'oci:absent'}}")
    (folder / "file.yaml").write_text(text)
    return cli_lint.lint_file([folder / "file.yaml"])[1]


@pytest.mark.parametrize(("schema", "text"), SHORT_FORMS)
def test_both_accept_a_short_form(schema: str, text: str, tmp_path: Path) -> None:
    assert not lint(text, tmp_path)
    assert not defect(schema, as_json(text))


@pytest.mark.parametrize(("schema", "text"), MISTAKES)
def test_both_refuse_a_mistake(schema: str, text: str, tmp_path: Path) -> None:
    assert lint(text, tmp_path)
    assert defect(schema, as_json(text))


def test_editors_offer_the_output_as_a_report() -> None:
    definitions = json.loads((ROOT / "docs/schemas/target.json").read_text())["definitions"]
    assert definitions["SuiteEntry"]["anyOf"][0]["properties"]["report"]["examples"] == ["output"]


def test_the_plugins_of_other_packages_are_accepted() -> None:
    plan = "{target: {name: mine, size: 1}, expect: [{fair: {slack: 1}}], script: [{at: 1, lasts: 1, flood: {m: 2}}]}"
    assert not defect("plan", as_json(plan))
    assert not defect("target", as_json("{command: ./db, client: {cql: {keyspace: test}}}"))


def definition(schema: str, name: str) -> dict[str, Any]:
    return json.loads((SCHEMAS / f"{schema}.json").read_text(encoding="utf-8"))["definitions"][name]


@pytest.mark.parametrize(("schema", "name"), [("plan", "PlanFile"), ("target", "TargetFile"), ("claims", "Settings")])
def test_each_main_field_has_its_own_description(schema: str, name: str) -> None:
    """Fails if a table leaves the page on which `tools.schemas.inputs` expects it."""
    record = definition(schema, name)
    assert not [field for field, about in record["properties"].items() if about["description"] == record["description"]]


def inputs_in(value: Any) -> Iterator[tuple[str, Any]]:
    """Yields a file with the name of its schema, recognized as by `lint`, or else the plan of a published bug."""
    fields = set(value) if isinstance(value, dict) else set()
    if "shows_as" in fields:
        yield "plan", value["plan"]
    elif "accepted" in fields:
        yield "baseline", value
    elif fields & cli_lint._OF_A_TARGET:
        yield "target", value
    elif "claims" in fields:
        yield "claims", value
    elif fields & {"target", "contenders"}:
        yield "plan", value


@pytest.mark.parametrize("folder", ["benchmarks", "bugs", "examples", "tests"])
def test_the_files_of_the_repository_are_accepted(folder: str) -> None:
    """They include the stored files of every release, and files whose programs `lint` would miss on this machine."""
    files = [
        file
        for file in (ROOT / folder).rglob("*.y*ml")
        if file.is_file() and not {"node_modules", "build", ".venv"} & set(file.relative_to(ROOT).parts)
    ]
    defects = {
        str(file): defect(schema, value)
        for file in files
        for schema, value in inputs_in(as_json(file.read_text(encoding="utf-8")))
    }
    assert len(defects) >= 20
    assert not {file: why for file, why in defects.items() if why}


def test_the_examples_of_the_manual_are_accepted() -> None:
    """An example may be a part of a file, so any schema may accept it."""
    known = {"accepted", "defaults", "services", "x-splitbrain", *definition("plan", "PlanFile")["properties"]}
    known |= {*definition("target", "TargetFile")["properties"], *definition("target", "ComposeSettings")["properties"]}
    known -= {"name", "concurrency"}  # a CI workflow has these too
    examples = [
        (page.name, value["plan"] if "shows_as" in value else value)
        for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
        for block in re.findall(r"```yaml\n(.*?)```", page.read_text(encoding="utf-8"), re.DOTALL)
        if isinstance(value := as_json(block), dict) and known & value.keys()
    ]
    assert len(examples) >= 20
    schemas = ("target", "plan", "claims", "baseline")
    assert not [(page, value) for page, value in examples if all(defect(schema, value) for schema in schemas)]


def check_project(project: Path) -> None:
    files = list(project.glob("*.yaml"))
    assert len(files) >= 2
    for file in files:
        assert not defect("claims" if file.name == "claims.yaml" else "target", as_json(file.read_text()))
    assert not list(project.rglob("*.json")), "no schema is written into a project"


@pytest.mark.parametrize("client", ["http", "json-lines", "python", "postgresql"])
def test_a_new_project_is_valid(client: str, tmp_path: Path) -> None:
    new.write_project(tmp_path / "kv", "go", client, None, with_test=True)
    check_project(tmp_path / "kv")


@pytest.mark.parametrize("with_test", [False, True])
@pytest.mark.parametrize("client", [None, "http", "redis"])
def test_a_new_project_for_a_compose_file_is_valid(client: str | None, with_test: bool, tmp_path: Path) -> None:
    compose = tmp_path / "compose.yaml"
    compose.write_text("services: {web: {image: 'oci:absent', expose: [80]}}")
    new.write_for_compose(tmp_path / "kv", compose, "go", client, with_test=with_test)
    check_project(tmp_path / "kv")
