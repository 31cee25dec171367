"""Generates the parts of the projects that `splitbrain new target` writes, including their CI job."""

import json
import os
import re
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from importlib import metadata, resources
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

from splitbrain.harness.basics import files, plugins
from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.basics.text import printable
from splitbrain.harness.plans.targets import Database, Starter

TEMPLATES = "splitbrain.harness.templates"


def template(name: str) -> str:
    return resources.files(TEMPLATES).joinpath(name).read_text(encoding="utf-8")


def as_yaml(**fields: object) -> str:
    return yaml.safe_dump(fields, width=sys.maxsize, allow_unicode=True, sort_keys=False)


# The first fault test of a generated project, with the helper for the fault API and the settings that run it.
#
# Everything that a test needs at run time is below `tests`, so that a compose service can mount that directory alone.

_OVERRIDE = "tests/service.yaml"
_TEST_SERVICE = "fault-tests"
_PORT = 8080
_JUNIT = "junit-platform-console-standalone"

_LOAD_SETTINGS = ("name", "test", "client", "api", "claims", "clients", "port")
"""The settings that describe another load, which the fault test replaces."""


@dataclass(frozen=True, slots=True)
class FaultTest:
    """The text of each file, and the commands that build and run the test in the project's directory.

    `target` is the file with the test's settings. A scenario has none. `outputs` are the directories of the builds.
    """

    files: Mapping[str, str]
    builds: Sequence[str]
    run: str
    target: str | None = None
    outputs: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class _Runner:
    """How one language's tests are built outside the simulation, and run inside it.

    `restart` is the test of the generated store, and `outage` that of any HTTP service. In `builds` and `command`,
    `{test}` stands for the chosen one, and `{tests}` for the directory as the node sees it.
    """

    restart: str
    outage: str
    helpers: Sequence[str] = ()
    builds: Sequence[str] = ()
    command: str = ""
    report: str | None = None
    image: str = "debian:stable-slim"
    outputs: Sequence[str] = ("tests/build",)


_RUNNERS = {
    "go": _Runner(
        "restart_test.go",
        "outage_test.go",
        helpers=("faults_test.go", "go.mod.in"),
        builds=(
            "env CGO_ENABLED=0 go test -C tests -c -o build/tests",
            "env CGO_ENABLED=0 go build -o tests/build/test2json cmd/test2json",
        ),
        command="{tests}/build/test2json -p tests {tests}/build/tests -test.v=test2json",
        report="output",
    ),
    "rust": _Runner(
        "restart.rs",
        "outage.rs",
        helpers=("faults.rs", "Cargo.toml.in", "copy.toml"),
        builds=("cargo test --manifest-path tests/Cargo.toml --config tests/copy.toml",),
        command="{tests}/build/tests --test-threads=1",
        outputs=("tests/build", "tests/target"),
    ),
    "java": _Runner(
        "RestartTest.java",
        "OutageTest.java",
        helpers=("Faults.java",),
        builds=(
            f"mvn -q dependency:copy -Dartifact=org.junit.platform:{_JUNIT}:6.1.3 -Dmdep.stripVersion "
            "-DoutputDirectory=tests/build",
            f"javac --release 17 -cp tests/build/{_JUNIT}.jar -d tests/build/classes tests/Faults.java tests/{{test}}",
        ),
        command=f"java -jar {{tests}}/build/{_JUNIT}.jar execute --class-path {{tests}}/build/classes "
        "--scan-class-path --reports-dir reports",
        report="reports",
        image="eclipse-temurin:21-jre",
    ),
    "node": _Runner(
        "restart.test.mjs",
        "outage.test.mjs",
        helpers=("faults.mjs", "faults.d.mts"),
        command="node --test --test-reporter=tap {tests}/{test}",
        report="output",
        image="node:22-slim",
        outputs=("tests/node_modules",),
    ),
    "python": _Runner("test_restart.py.in", "test_outage.py.in"),
}
"""Python has no command and no helper: its test is a scenario."""


def fault_test_for_server(folder: Path, language: str, start: str) -> FaultTest:
    """Returns a test of the key-value store that the command `start` runs in `folder`."""
    runner = _RUNNERS[language]
    sources = _sources(folder, language, runner.restart, {})
    if not runner.command:
        return _scenario(sources)
    command = runner.command.format(tests="{folder}/tests", test=runner.restart)
    settings = as_yaml(
        roles={"store": {"port": _PORT, "command": start}, "tests": {"idle": True}},
        spare=["tests"],
        test=[_entry(runner, name="tests", command=command, when="once")],
    )
    return _with_settings(folder, sources, settings, runner, runner.restart)


def fault_test_for_compose(folder: Path, language: str, starter: Starter, settings: Mapping[str, Any]) -> FaultTest:
    """Returns a test of the likeliest service. It runs in a service of its own, which an override file adds."""
    runner, front, files = _RUNNERS[language], starter.front, starter.files
    assert front is not None
    sources = _sources(folder, language, runner.outage, {"NODE": front.node, "PORT": str(front.port or _PORT)})
    if not runner.command:
        return _scenario(sources)
    # Compose resolves the paths in all files against the directory of the first.
    mounted = os.path.relpath(folder / "tests", (folder / files[0]).parent)
    service = {
        "image": runner.image,
        "command": runner.command.format(tests="/tests", test=runner.outage),
        "volumes": [{"type": "bind", "source": f"./{mounted}".replace("$", "$$"), "target": "/tests"}],
        **({"networks": list(front.networks)} if front.networks else {}),
    }
    sources[_OVERRIDE] = as_yaml(services={_TEST_SERVICE: service})
    kept = {name: value for name, value in settings.items() if name not in _LOAD_SETTINGS}
    # Without a health check, only `clients` makes the test wait until the service listens.
    awaited = {"clients": [front.node], "port": front.port} if front.port else {}
    own = {"compose": [*files, _OVERRIDE], **awaited, "test": [_entry(runner, service=_TEST_SERVICE)]}
    return _with_settings(folder, sources, as_yaml(**kept | own), runner, runner.outage)


def _sources(folder: Path, language: str, test: str, names: Mapping[str, str]) -> dict[str, str]:
    """Returns the files of the test and its helpers. The suffix `.in` hides a template from this project's tools."""
    values = {"FIRST_TEST": test, "TARGET_FILE": json.dumps(f"{folder.name}.yaml", ensure_ascii=False), **names}
    placeholder = re.compile(rf"\b(?:{'|'.join(values)})\b")
    texts = {name: template(f"{language}/tests/{name}") for name in (test, *_RUNNERS[language].helpers)}
    return {
        f"tests/{name.removesuffix('.in')}": placeholder.sub(lambda match: values[match[0]], text)
        if name == test or name.endswith(".in")
        else text
        for name, text in texts.items()
    }


def _scenario(sources: Mapping[str, str]) -> FaultTest:
    return FaultTest(sources, [], "pytest tests")


def _entry(runner: _Runner, **fields: str) -> dict[str, str]:
    return fields | ({"report": runner.report} if runner.report else {})


def _with_settings(folder: Path, sources: Mapping[str, str], settings: str, runner: _Runner, test: str) -> FaultTest:
    file = "tests.yaml" if folder.name != "tests" else "fault-tests.yaml"
    builds, run = [build.format(test=test) for build in runner.builds], f"splitbrain run {file}"
    heading = "".join(f"# {step}\n" for step in [*builds, run])
    return FaultTest({file: heading + settings, **sources}, builds, run, file, runner.outputs)


# The settings, claims and next steps for a compose file whose database is the system under test.

PROTOCOL_KIND = "protocols"

_DATABASE_CLIENT = """
# splitbrain's own client sends operations to these services, and takes its login from the compose file.
# For other settings, write `client: {{{protocol}: {{OPTION: VALUE}}}}`: see `splitbrain list protocols`.
"""

DATABASE_CLAIMS = """\
# splitbrain gate claims.yaml
defaults: {{target: {name}.yaml, time: 10s, seeds: 2}}
claims:
  # The gate asks the running servers what they promise. It tests each of those claims, with every workload and under
  # every fault that applies, and says what it leaves out. To narrow that, add `workload` or `nemeses` to the defaults.
  - default-claims
  # A weaker setting of the servers also weakens the default claims. List what must hold with any setting, as in
  # `- {{workload: WORKLOAD, nemeses: [kill], expect: CHECKER}}`; the gate's output shows the names.
"""
"""The claims file of a database. It has few seeds, because they apply to each workload."""

DATABASE_BUDGET = "30m"
"""The time that the CI job gives to these claims. A SQL database has eight workloads, each with runs of its own."""


def chosen_database(starter: Starter, client: str | None, compose: Path, *, with_test: bool) -> Database | None:
    """Returns the database to test: the one that `client` names, or else one that is the whole system and has no load.

    Raises `UsageError` if no service seems to speak the protocol `client`, and the settings name none.
    """
    if client is None:
        has_load = with_test or any(starter.settings.get(name) for name in ("test", "client", "api"))
        return next((database for database in starter.databases if database.is_whole_system and not has_load), None)
    if client not in plugins.names(PROTOCOL_KIND):
        return None
    for database in starter.databases:
        if database.protocol == client:
            return database
    if not starter.settings.get("clients") and len(starter.ports) > 1:
        raise UsageError(
            f"cannot tell which service of {compose} speaks {client}: add its usual port to the service's `expose`"
        )
    [(role, ports), *_] = starter.ports.items()
    return Database(client, [role], {role: ports[0]} if ports and not starter.settings.get("clients") else {}, False)


def is_protocol(client: object) -> bool:
    """Returns whether the value of the field `client` names a protocol, with or without options."""
    names = client if isinstance(client, Mapping) else [client]
    return any(name in plugins.names(PROTOCOL_KIND) for name in names)


def database_hints(starter: Starter) -> str:
    """Returns a line for each database that the project does not test by itself."""
    return "".join(
        f"to test {', '.join(database.clients)} as a database instead, add --client {database.protocol}\n"
        for database in starter.databases
    )


def database_settings(database: Database, kept: Mapping[str, Any]) -> str:
    """Returns the YAML of the settings that `kept` lacks."""
    missing: dict[str, Any] = {} if "clients" in kept else {"clients": list(database.clients)}
    if database.ports and not _is_settled(kept):
        [port, *others] = set(database.ports.values())
        missing |= {"ports": dict(database.ports)} if others else {"port": port}
    asked = "".join(f"# {line}\n" for line in database_questions(database, kept).splitlines())
    return _DATABASE_CLIENT.format(protocol=database.protocol) + asked + as_yaml(**missing, client=database.protocol)


def database_questions(database: Database, kept: Mapping[str, Any]) -> str:
    """Returns a line for each choice that the user must check, unless the settings `kept` have made it."""
    lines = [f"could not read {what}" for what in database.unread]
    if lines:
        lines.append("please check: the ports, the roles and the login come from the other settings")
    lines += [f"please check: {question}" for question in database.questions]
    return "" if _is_settled(kept) else "".join(f"{printable(line)}\n" for line in lines)


def _is_settled(kept: Mapping[str, Any]) -> bool:
    return not kept.keys().isdisjoint(("clients", "port", "ports"))


# The GitHub Actions workflow that `splitbrain new target` generates.
#
# splitbrain has no public address, so the job installs it from where this copy came from, or else from a setting. For
# the same reason, the job takes the action from the installed package.

SETTING = "SPLITBRAIN_SOURCE"

_BUDGET = "5m"

JOB = """\
name: {name}
on: [push, pull_request]
permissions: {{contents: read, actions: read, pull-requests: read}}
concurrency: {name}-${{{{ github.ref }}}} # overlapping builds would discard each other's failures
jobs:
  gate:
    runs-on: ubuntu-latest
    defaults: {{run: {{working-directory: {directory}}}}}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with: {{python-version: "3.15"}}
      - name: install splitbrain and its action
        env:
          SOURCE: ${{{{ secrets.{setting} || vars.{setting}{default} }}}}
        run: |
          python -m pip install "${{SOURCE:?set the repository variable or secret {setting}}}"
          package=$(python -Ic 'import splitbrain; print(*splitbrain.__path__)')
          install -D "$package/action.yml" "$GITHUB_WORKSPACE/.splitbrain/action.yml"
{builds}\
      - uses: ./.splitbrain # its inputs: splitbrain docs gate#the-github-action
        with:
          install: ""
          working-directory: {directory}
          budget: {budget}
          baseline: ${{{{ hashFiles('{baseline}') && 'known.yaml' || '' }}}}
"""

_OWN_BUILD = """\
      # TODO: build your system here, and install what it needs. The job has only the files that are in Git.
      # - run: make
      #   working-directory: .
"""

_ALLOW_NAMESPACES = "sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0"
"""The simulator needs this. The action does it too, but only after the job's own steps."""

_SIMULATES = re.compile(r"\b(?:splitbrain|pytest)\b")

_URL = re.compile(r"[\w%+./:@#=&~!,\[\]-]+", re.ASCII)
"""Matches a URL that is safe inside YAML and inside a GitHub expression."""


def write_ci_job(
    folder: Path,
    builds: Sequence[str],
    needed: Path | None = None,
    *,
    budget: str | None = None,
    is_own_system: bool = False,
) -> list[str]:
    """Writes a workflow that checks the claims in `folder`, and returns the lines to print. Raises `RecordingError`.

    `builds` are the commands for the generated files. Only the user knows how their own system is built, so the
    workflow marks the place for that.

    GitHub reads workflows only at the root of a repository. Outside a repository, the root is taken to be the nearest
    directory that contains both `folder` and the file `needed`. An existing workflow is never replaced.
    """
    folder = folder.resolve()
    common = Path(os.path.commonpath([folder, needed.resolve().parent if needed else folder]))
    root = next((place for place in (folder, *folder.parents) if (place / ".git").exists()), common)
    file, relative, source = _unused(root / ".github" / "workflows", folder.name), folder.relative_to(root), origin()
    if any(map(_SIMULATES.search, builds)):
        builds = [_ALLOW_NAMESPACES, *builds]
    text = JOB.format(
        name=file.stem,
        directory=_quoted(relative.as_posix()),
        baseline=_pattern(relative / "known.yaml"),
        setting=SETTING,
        budget=budget or _BUDGET,
        default=f" || '{source}'" if source else "",
        builds=(_OWN_BUILD if is_own_system else "") + "".join(f"      - run: {_quoted(one)}\n" for one in builds),
    )
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
    except OSError as problem:
        raise RecordingError(f"cannot create {file.parent}: {problem.strerror}") from problem
    files.write(file, text)
    lines = [f"wrote the CI job {os.path.relpath(file)}"]
    if source:
        lines.append(f"  it installs {source}; if that needs credentials, set the repository secret {SETTING}")
    else:
        lines.append(
            f"  it installs splitbrain from the repository variable {SETTING}: set that to a wheel or git+ URL"
        )
    if is_own_system:
        lines.append("  it does not build your system yet: add the steps for that where the file says TODO")
    if not common.is_relative_to(root):
        lines.append(f"  it also needs {needed}, which is outside the repository")
    return lines


def origin() -> str | None:
    """Returns the pip requirement for the URL from which splitbrain was installed (PEP 610), without credentials.

    Returns None if there is no URL that another machine could use.
    """
    try:
        record = json.loads(metadata.distribution("splitbrain").read_text("direct_url.json") or "")
        url, control = urlsplit(record["url"]), record.get("vcs_info")
        if url.scheme == "file" or not url.hostname:
            return None
        # Only the conventional account `git` is known not to be a token. A query may be a signature.
        account = "git@" if url.scheme == "ssh" and url.username == "git" else ""
        address = f"{url.scheme}://{account}{url.netloc.rpartition('@')[2]}{url.path}"
        address = f"{control['vcs']}+{address}@{control['commit_id']}" if control else address
        address += f"#subdirectory={record['subdirectory']}" if record.get("subdirectory") else ""
    except metadata.PackageNotFoundError, OSError, ValueError, KeyError, TypeError, AttributeError:
        return None
    return address if _URL.fullmatch(address) else None


def _unused(directory: Path, project: str) -> Path:
    own = f"consistency-{re.sub(r'[^A-Za-z0-9_-]+', '-', project)}"
    names = ("consistency", own, *(f"{own}-{number}" for number in range(2, len(list(directory.glob("*"))) + 3)))
    return next(file for name in names if not os.path.lexists(file := directory / f"{name}.yml"))


def _pattern(path: Path) -> str:
    """Returns a glob for a path that is safe inside YAML and inside a GitHub expression."""
    return re.sub(r"[^\w ./-]", "?", path.as_posix())


def _quoted(text: str) -> str:
    """Returns a YAML string in which GitHub finds no expression."""
    return json.dumps(text.replace("${{", "${{ '${{' }}"), ensure_ascii=False)
