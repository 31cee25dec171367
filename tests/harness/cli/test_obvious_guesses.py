"""The obvious guess works: synonyms of commands and options, the help, and usage errors as JSON."""

import json
import re
import shlex

import click
import pytest

from splitbrain.harness.cli import usage
from splitbrain.harness.cli.main import cli
from splitbrain.harness.cli.usage import examples_of
from tests.harness.cli.conftest import Splitbrain
from tests.harness.documents.validation import defect
from tests.product.docs.command_reference import commands, options


def as_declared(line: str) -> str:
    context = click.Context(cli)
    name, _, words = cli.resolve_command(context, usage.with_declared_command(shlex.split(line)))
    return shlex.join([name, *words])


@pytest.mark.parametrize(
    ("guess", "meant"),
    [
        ("run raft --fault kill --faults=pause", "run raft --nemesis kill --nemesis=pause"),
        ("run --watchdog --claim a --claims b raft", "run --watchdog --expect a --expect b raft"),
        ("run raft --duration 5s", "run raft --time 5s"),
        ("campaign raft --faults kill", "campaign raft --nemesis kill"),
        ("test raft --from-seed 7 --duration 5m", "test raft --seed 7 --budget 5m"),
        ("gate c.yaml --claim a --duration 1m", "gate c.yaml --only a --budget 1m"),
        ("explain --claim a", "explain --claim a"),
        ("maelstrom test --fault partition --duration 5", "maelstrom test --nemesis partition --time-limit 5"),
        ("run raft --bug --fault", "run raft --bug --fault"),
        ("run -- --fault", "run -- --fault"),
        ("linux pytest --fault", "linux pytest --fault"),
        ("new kv --language go", "new target kv --language go"),
        ("init --from compose.yaml", "new target --from compose.yaml"),
        ("new target fault", "new target fault"),
        ("help gate", "gate --help"),
    ],
)
def test_a_guess_means_what_the_command_declares(guess: str, meant: str) -> None:
    assert as_declared(guess) == meant


@pytest.mark.parametrize(
    ("guess", "message"),
    [
        ("campaign raft --duration 5m", r"(?s)ambiguous.*--time: .*--budget: "),
        ("run raft --duration 5s --time 6s", "--time 5s and --time 6s conflict"),
        ("new fault slow", "splitbrain docs api"),
    ],
)
def test_a_guess_without_one_meaning_is_refused(guess: str, message: str) -> None:
    with pytest.raises(click.UsageError, match=message):
        as_declared(guess)


def test_every_meaning_of_a_guess_is_an_option() -> None:
    declared = {name for _, command in commands() for option in options(command) for name in option.opts}
    assert {meaning for meanings in usage.OPTION_SYNONYMS.values() for meaning in meanings} <= declared


@pytest.mark.system
def test_a_run_takes_the_words_of_its_output(splitbrain: Splitbrain) -> None:
    brief = ("--nodes", "3", "--duration", "1s", "--interval", "200ms", "--rate", "20", "--settle", "1s", "--seed", "1")
    found = splitbrain.json("run", "raft", "--faults", "pause", "--claims", "linearizable,no-crash", *brief)
    assert {"linearizable", "no-crash"} <= {claim["id"] for claim in found["claims"]}
    [plan] = splitbrain.folder.glob("runs/raft/*/plan.yaml")
    assert "name: pause" in plan.read_text()


@pytest.mark.parametrize(("guess", "kind"), [("faults", "nemeses"), ("claims", "checkers"), ("target", "targets")])
def test_list_takes_the_words_of_the_output(splitbrain: Splitbrain, guess: str, kind: str) -> None:
    assert splitbrain.json("list", guess)[kind] == splitbrain.json("list")[kind]


@pytest.mark.parametrize("words", [(), ("--help",), ("help",)])
def test_the_help_fits_a_screen_and_begins_with_examples(splitbrain: Splitbrain, words: tuple[str, ...]) -> None:
    done = splitbrain(*words)
    lines = (done.stdout + done.stderr).splitlines()
    assert len(lines) < 24, "the prompt needs a row too"
    assert max(map(len, lines)) <= 80
    assert [line.split()[:2] for line in lines[1:4]] == [["splitbrain", name] for name in ("test", "test", "run")]
    assert set(cli.list_commands(click.Context(cli))) <= set(" ".join(lines[4:]).split())


@pytest.mark.parametrize("name", ["new", "run", "gate", "explain", "verify"])
def test_the_help_of_a_common_command_begins_with_its_examples(splitbrain: Splitbrain, name: str) -> None:
    _usage, _summary, examples, *_ = splitbrain(name, "--help").stdout.split("\n\n")
    assert examples.startswith(f"  Examples:\n    splitbrain {name}")


@pytest.mark.parametrize("name", ["run", "gate", "campaign"])
def test_a_bare_command_shows_two_examples(splitbrain: Splitbrain, name: str) -> None:
    done = splitbrain(name)
    assert done.returncode == 2
    assert re.findall(r"^  (splitbrain .*)", done.stderr, re.MULTILINE) == examples_of(dict(commands())[name])[:2]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("frobnicate --json", "No such command"),
        ("--json run raft", "No such option"),
        ("run raft --frobnicate --json", "No such option"),
        ("gate --json", "Missing argument"),
        ("run raft --json --nodes many", "'many' is not a valid integer"),
        ("run raft --json --nodes", "requires an argument"),
        ("run raft --json --fault partiton", "did you mean partition"),
        ("explain --json", "there is no run"),
    ],
)
def test_a_usage_error_is_one_json_document(splitbrain: Splitbrain, line: str, message: str) -> None:
    done = splitbrain(*line.split())
    document = json.loads(done.stdout)
    assert done.returncode == document["exit_code"] == 2
    assert message in document["error"]
    assert document["error"] in done.stderr
    assert not defect("usage-error", document)


def test_the_json_of_a_mistake_in_a_file_has_its_place(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "plan.yaml").write_text("target: raft\nnodes: 0\n")
    document = splitbrain.json("run", "--plan", "plan.yaml")
    assert (document["file"], document["line"]) == ("plan.yaml", 2)


@pytest.mark.parametrize("line", ["run raft --frobnicate", "run raft -- --json"])
def test_without_the_option_a_usage_error_prints_no_json(splitbrain: Splitbrain, line: str) -> None:
    done = splitbrain(*line.split())
    assert (done.returncode, done.stdout) == (2, "")
