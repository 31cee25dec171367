"""A test command that cannot build its tests is an error that leads to the recipes, and not a violation."""

import pytest
import yaml

from splitbrain.harness.test_output import detection
from tests.harness.cli.conftest import Splitbrain
from tests.support.supervised import needs_supervisor

GO = "go: go.mod file not found in current directory or any parent directory; see 'go help modules'"
MESSAGES = [
    GO,
    "pattern ./...: directory prefix . does not contain main module or its selected dependencies",
    'a_test.go:2:8: a.example/b@v1.0.0: Get "https://modules.example/b.zip": dial tcp: lookup modules.example',
    "error: rustup could not choose a version of cargo to run, because one wasn't specified explicitly",
    "error: failed to get `itoa` as a dependency of package `x v0.1.0`",
    "[ERROR] Plugin a:maven-resources-plugin:2.6 or one of its dependencies could not be resolved: Failed to read",
    "> Could not resolve all files for configuration ':testCompileClasspath'.",
    "npm error code ENOTFOUND",
    "npm error enoent Could not read package.json: Error: ENOENT: no such file or directory",
]


@pytest.mark.parametrize("line", MESSAGES)
def test_a_build_tool_is_quoted(line: str) -> None:
    assert detection.build_failure(f"before\n{line}\nafter\n") == line


@pytest.mark.parametrize(
    "line",
    [
        'a_test.go:9: Get "http://web:8080/": dial tcp: lookup web: no such host',
        "Error: getaddrinfo ENOTFOUND web",
        "npm error code ELIFECYCLE",
        "java.net.UnknownHostException: db",
        "error: test failed, to rerun pass `--test e2e`",
    ],
)
def test_a_failure_of_the_system_is_not_one_of_the_build(line: str) -> None:
    assert detection.build_failure(line) is None


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("verdict", ["error", "fail"])
def test_only_a_command_that_never_worked_is_excused(splitbrain: Splitbrain, verdict: str) -> None:
    works_once = "if mkdir worked; then exit 0; fi" if verdict == "fail" else ""
    (splitbrain.folder / "suite.sh").write_text(f'{works_once}\necho "{GO}"\nexit 1\n')
    target = {"command": "sleep 1000", "port": None, "count": 1, "test": ["sh suite.sh"]}
    (splitbrain.folder / "t.yaml").write_text(yaml.safe_dump(target))
    done = splitbrain("run", "t.yaml", "--time", "2s", "--seed", "1")
    printed = done.stdout + done.stderr
    assert f" {verdict}  " in done.stdout and " t: test commands" in done.stdout
    assert ("docs/scenarios.md" in printed) == (verdict == "error")
