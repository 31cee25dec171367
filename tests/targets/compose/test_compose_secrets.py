"""The variables and secrets files of a compose file reach the services, but nothing that a run stores."""

import json
import shutil
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.plans import plan as plans
from splitbrain.harness.plans import stored as plans_stored
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.replay import differences, importing
from splitbrain.harness.replay.export import export
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import conclude
from tests.support import images
from tests.support.supervised import needs_namespaces
from tests.support.tiers import examples


@pytest.fixture(scope="module")
def image(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    folder = tmp_path_factory.mktemp("image")
    images.oci_archive(folder / "app.tar", images.programs("sh", "sleep", "cat"), Env=["ADMIN_PASSWORD=of-the-image"])
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_CACHE_HOME", str(folder / "cache"))
        yield f"oci-archive:{folder}/app.tar"


def project(folder: Path, image: str, files: dict[str, str]) -> Plan:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text.replace("IMAGE", image))
    return Plan.build({"target": str(folder / "compose.yaml"), "seed": 1, "time": 1, "settle": 0})


def stored(plan: Plan, folder: Path) -> tuple[RunFolder, Experiment]:
    run = RunFolder.create(folder / "runs", "x", 1)
    plans_stored.write_plan(run, plan)
    return run, resolve(plans.load(run.plan))


def daemon(experiment: Experiment, node: str) -> Any:
    return experiment.target.service.daemons(node, {}, "/data")[0]


@contextmanager
def machine(state: Path, **variables: str) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        for name, value in {"XDG_STATE_HOME": str(state), **variables}.items():
            patch.setenv(name, value)
        yield


def everything(path: Path) -> bytes:
    if path.is_dir():
        return b"".join(file.read_bytes() for file in path.rglob("*") if file.is_file())
    with zipfile.ZipFile(path) as archive:
        return b"".join(map(archive.read, archive.namelist()))


def replayed(file: Path, root: Path) -> tuple[RunFolder, Outcome]:
    run = importing.unpack(file, root).run
    with importing.with_imported_files(run):
        return run, execute(resolve(plans.load(run.plan)), root, with_replay=False)


FIELDS = """\
services:
  a:
    image: IMAGE
    command: serve --key=${STRIPE} $ARGS "x ${ARGS}" $$HOME
    entrypoint: [sh, "-p${DB}"]
    environment: [STRIPE, "SHORT=${SHORT}", "URL=${URL}", "${PAIR}", "VIA=${VIA}", "DEFAULT=${UNSET:-plain}"]
    healthcheck: {test: "ping -p${DB}"}
    env_file: a.conf
  b: {image: IMAGE, command: sleep, env_file: [a.conf, b.conf], ports: ["${NUMBER}"]}
x-splitbrain:
  variables: {VIA: "<${STRIPE}>"}
  test: [{node: a, command: [check, "${DB}"]}]
"""


@pytest.mark.system
def test_every_value_is_a_reference_and_a_replay_needs_nothing(tmp_path: Path, image: str) -> None:
    files = {"compose.yaml": FIELDS, ".env": "DB='zq $\"db'\nINNER=zq-inner\nURL=db://${INNER}\nNUMBER=81\n"}
    files |= {"a.conf": "LEVEL=zq-a\n", "b.conf": "OTHER=${LEVEL}b\nLEVEL=zq-b\n"}
    with machine(tmp_path / "state", STRIPE="zq-stripe", ARGS="zq1 'zq 2'", SHORT="zq", PAIR="K=zq=1"):
        run, _ = stored(project(tmp_path / "p", image, files), tmp_path)
    assert b"zq" not in everything(run.path).replace(bytes(tmp_path), b"")
    assert "--key=${STRIPE}" in run.plan.read_text()
    shutil.rmtree(tmp_path / "p")
    with machine(tmp_path / "state"):
        experiment = resolve(plans.load(run.plan))
        experiment.confidential.require()
        assert experiment.confidential.hide("zq-inner of-the-image") == "${INNER} ${ADMIN_PASSWORD}"
    a, b = daemon(experiment, "a"), daemon(experiment, "b")
    assert a.argv == ("sh", '-pzq $"db', "serve", "--key=zq-stripe", "zq1", "zq 2", "x zq1 'zq 2'", "$HOME")
    wanted = {"STRIPE": "zq-stripe", "SHORT": "zq", "URL": "db://zq-inner", "K": "zq=1", "VIA": "<zq-stripe>"}
    assert (wanted | {"DEFAULT": "plain", "LEVEL": "zq-a"}).items() <= a.env.items()
    assert (b.env["LEVEL"], b.env["OTHER"], experiment.target.port_of("b")) == ("zq-b", "zq-ab", 81)
    assert "of-the-image" not in plans_stored.read_plan(run).to_yaml()
    with machine(tmp_path / "elsewhere"), pytest.raises(UsageError) as refused:
        admit(resolve(plans.load(run.plan)))
    assert all(f"${{{name}}}" in str(refused.value) for name in ("STRIPE", "DB", "LEVEL", "LEVEL_2", "URL", "PAIR"))


@pytest.mark.system
def test_compose_secrets_configs_overrides_and_includes(tmp_path: Path, image: str) -> None:
    files = {
        "compose.yaml": """\
include: [db/compose.yaml]
services: {a: {image: IMAGE, command: sleep, secrets: [key, {source: file, target: /x}], configs: [conf]}}
secrets: {key: {environment: API_KEY}, file: {file: plain.dat}}
configs: {conf: {content: "level=${LEVEL}"}}
x-splitbrain: {test: [], claims: [{no-crash: {expected: ["${LEVEL}"]}}]}
""",
        "compose.override.yaml": "services: {a: {environment: {A_TOKEN: zq-override}}}",
        "db/compose.yaml": "services: {db: {image: IMAGE, command: '${RUN}', environment: {PASSWORD_FILE: /y/z}, "
        "volumes: ['./y:/y']}}",
        "db/.env": "RUN=zq-run",
        "db/y/z": "zq-named",
        ".env": "API_KEY='zq$\\{key}'\nLEVEL=zq-level",
        "plain.dat": "zq-file",
    }
    run, experiment = stored(project(tmp_path, image, files), tmp_path)
    assert b"zq" not in everything(run.path).replace(bytes(tmp_path), b"")
    container = experiment.system.node("a").container
    assert container and {mount.contents for mount in container.mounts} == {"zq$\\{key}", "level=zq-level", None}
    assert (daemon(experiment, "a").env["A_TOKEN"], daemon(experiment, "db").argv) == ("zq-override", ("zq-run",))
    assert experiment.confidential.hide("zq-file zq-named") == "${PLAIN_DAT} ${Z}"


def test_a_message_names_the_variable_instead_of_its_value(tmp_path: Path, image: str) -> None:
    text = "services: {a: {image: IMAGE, command: sleep}}\nx-splitbrain: {test: ['check ${KEY} && more']}"
    with pytest.raises(UsageError, match=r"check \$\{KEY\} && more"):
        project(tmp_path, image, {"compose.yaml": text, ".env": "KEY=zq-key"})


LEAKY = {
    "compose.yaml": """\
services:
  web:
    image: IMAGE
    command: [sh, -c, "cat /run/secrets/db /etc/app/*; echo $$STRIPE_KEY $$POSTGRES_PASSWORD; sleep 1000"]
    environment: {STRIPE_KEY: "${STRIPE_KEY}", POSTGRES_PASSWORD: made-up-literal}
    healthcheck: {test: [CMD, sh, -c, ":", "-p${DB_PASSWORD}"], interval: 100ms}
    volumes: ["./conf:/etc/app:ro", "./private/db.txt:/run/secrets/db:ro"]
x-splitbrain:
  test: [{node: web, command: [sh, -c, "cat /run/secrets/db /etc/app/*; echo ${STRIPE_KEY}; exit 1"], when: once}]
""",
    ".env": "DB_PASSWORD=made-up-dotenv\n",
    "private/db.txt": "made-up-file\n",
    "conf/default.conf": "location / {\n    proxy_pass http://127.0.0.1:8000;\n}\n",
    "conf/db.ini": "password = made-up-dotenv\n",
}


@pytest.mark.system
@needs_namespaces
def test_no_value_is_in_a_run_or_its_export_and_variables_supply_them(tmp_path: Path, image: str) -> None:
    with machine(tmp_path / "here", STRIPE_KEY="made-up-variable"):
        outcome = execute(resolve(project(tmp_path / "p", image, LEAKY)), tmp_path / "runs", with_replay=False)
    assert outcome.verdict == "fail", outcome.problem
    assert b"made-up" not in everything(outcome.folder.path)
    assert b"${STRIPE_KEY} ${POSTGRES_PASSWORD}" in everything(outcome.folder.logs)
    with machine(tmp_path / "here"):
        written = export(outcome.folder, tmp_path / "run.zip", programs=False)
        public = {"public": [tmp_path / "p/.env"], "variables": ["STRIPE_KEY", "DB"]}
        included = export(outcome.folder, tmp_path / "more.zip", programs=False, **public)
    assert b"made-up" not in everything(written.file) and b"proxy_pass" in everything(written.file)
    assert {Path(path).name for path in written.withheld} == {"compose.yaml", ".env", "db.txt"}
    assert sorted(written.variables) == ["DB", "DB_PASSWORD", "POSTGRES_PASSWORD", "STRIPE_KEY"]
    assert included.variables == ["POSTGRES_PASSWORD"]
    shutil.rmtree(tmp_path / "p")
    with machine(tmp_path / "there"), pytest.raises(UsageError, match=r"\$\{STRIPE_KEY\}.*\$\{DB\} in the plan"):
        replayed(written.file, tmp_path / "runs")
    others = {"STRIPE_KEY": "made-up-variable", "DB_PASSWORD": "made-up-dotenv", "DB": "made-up-file"}
    for file, variables in ((written.file, others), (included.file, {})):
        with machine(tmp_path / "there", POSTGRES_PASSWORD="made-up-literal", **variables):
            run, again = replayed(file, tmp_path / "runs")
        assert differences.explain_difference(run, again.folder) is None


WORDY = """\
services:
  postgres:
    image: IMAGE
    command: [sh, -c, "sleep 0.5; cat /say; echo \\"using $$POSTGRES_PASSWORD\\"; exit 1"]
    environment: {POSTGRES_PASSWORD: VALUE}
    volumes: ["./say:/say"]
  app: {image: IMAGE, command: sleep 1000}
x-splitbrain:
  spare: [app]
  test: [{node: app, command: sleep 1, when: once}]
  claims: [{no-crash: {expected: ["^postgres: st.pping for maint.nance, it is a s.cret"]}}]
"""
SAID = "postgres: stopping for maintenance, it is a secret\n"
PASSWORDS = st.sampled_from(
    [
        "postgres",
        "app",
        "secret",
        "stopping",
        "password",
        "settle",
        "expected",
        "confirmed",
        "true",
        "1",
        "${X}",
        "a'b c",
    ]
) | st.text(st.characters(min_codepoint=33, max_codepoint=300, exclude_categories=["C", "Z"]), min_size=1, max_size=20)


@pytest.mark.system
@needs_namespaces
@settings(max_examples=examples(1, 60), suppress_health_check=list(HealthCheck))
@given(PASSWORDS, st.booleans())
@example("postgres", True)
@example("maintenance", False)
def test_no_password_changes_the_verdict_or_the_replay(
    tmp_path_factory: pytest.TempPathFactory, image: str, password: str, is_literal: bool
) -> None:
    folder = tmp_path_factory.mktemp("words")
    value = json.dumps(password.replace("$", "$$") if is_literal else "${POSTGRES_PASSWORD}")
    with machine(folder / "here", **({} if is_literal else {"POSTGRES_PASSWORD": password})):
        plan = project(folder / "p", image, {"compose.yaml": WORDY.replace("VALUE", value), "say": SAID})
        outcome = execute(resolve(plan), folder / "runs", with_replay=False)
    assert outcome.verdict == "pass", outcome.to_json()
    assert [claim.stats["explained"] for claim in outcome.claims if claim.id == "no-crash"] == [1]
    with machine(folder / "here"):
        assert conclude(resolve(plans.load(outcome.folder.plan)), outcome.folder).verdict == "pass"
        export(outcome.folder, folder / "run.zip", programs=False)
    shutil.rmtree(folder / "p")
    if password == "maintenance":
        with machine(folder / "there"), pytest.raises(UsageError, match="POSTGRES_PASSWORD"):
            conclude(resolve(plans.load(outcome.folder.plan)), outcome.folder)
    with machine(folder / "there", POSTGRES_PASSWORD=password):
        run, again = replayed(folder / "run.zip", folder / "runs")
    assert (again.verdict, differences.explain_difference(run, again.folder)) == ("pass", None)
