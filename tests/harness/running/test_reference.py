"""The reference: what is said of a plugin comes from its code, and no plugin can stop a list."""

import random
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from textwrap import dedent, indent

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import HarnessError, UnknownName
from splitbrain.harness.cli import reference, reference_pages

PLUGIN = '''
"""A module of plugins."""

class Base:
    """Something to build on.

    Args:
        rate: How often, all in all.
        keys: How many keys, as the base has it.
    """


class Load(Base):
    """Reads and writes | at once. Nothing else.

    More about it,
    on two lines.

    Args:
        keys (int): How many keys,
            also on two lines.
        low, high: The ends of low|high.

    Raises:
        ValueError: never
    """

    model = "register"

    def __init__(self, *, concurrency, keys=3, rate=1.5, low=None, high, mix=("read", "write")):
        """Args:
            mix: Shares."""


class Needy:
    """Cannot be made without an option."""

    def __init__(self, *, where):
        raise RuntimeError("no")


def free(**options):
    """Takes what it explains.

    Args:
        colour: Which one.
    """
    return Base()


def silent(size=1): ...
'''


@pytest.fixture
def third_party(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A package of another author, of which a part does not import."""
    (tmp_path / "reference_plugins.py").write_text(PLUGIN)
    (tmp_path / "reference_raises.py").write_text("raise RuntimeError('no licence\\nfound')\n")
    (tmp_path / "reference_exits.py").write_text("raise SystemExit(3)\n")
    info = tmp_path / "reference_plugins-1.0.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: reference-plugins\nVersion: 1.0\n")
    (info / "entry_points.txt").write_text(
        dedent("""
        [splitbrain.workloads]
        x-load = reference_plugins:Load
        x-gone = reference_nowhere:Load
        x-raises = reference_raises:Load
        x-exits = reference_exits:Load
        x-silent = reference_plugins:silent
        [splitbrain.targets]
        x-needy = reference_plugins:Needy
        [splitbrain.clusters]
        x-free = reference_plugins:free
        """)
    )
    monkeypatch.syspath_prepend(str(tmp_path))
    plugins._installed.cache_clear()
    yield
    plugins._installed.cache_clear()
    for name in [name for name in sys.modules if name.startswith("reference_")]:
        del sys.modules[name]


@pytest.mark.usefixtures("third_party")
def test_options_come_from_signature_and_docstrings() -> None:
    entry = reference.describe_plugin("workloads", "x-load")
    assert (entry.summary, entry.text) == (
        "Reads and writes | at once.",
        "Nothing else.\n\nMore about it,\non two lines.",
    )
    assert {option.name: (option.default, option.required, option.meaning) for option in entry.options} == {
        "keys": (3, False, "How many keys, also on two lines."),
        "rate": (1.5, False, "How often, all in all."),
        "low": (None, False, "The ends of low|high."),
        "high": (None, True, "The ends of low|high."),
        "mix": (("read", "write"), False, "Shares."),
    }, "without concurrency, which is a field of the plan"
    assert entry.to_json()["model"] == "register"


@pytest.mark.usefixtures("third_party")
def test_a_plugin_that_does_not_load_is_one_line_with_the_reason() -> None:
    lines = {name: reference.plugin_summary("workloads", name) for name in reference.plugin_names("workloads")}
    assert "No module named 'reference_nowhere'" in lines["x-gone"]
    assert lines["x-raises"] == "'x-raises' does not load: RuntimeError: no licence found"
    assert "SystemExit" in lines["x-exits"]
    assert lines["x-silent"] == "A module of plugins."
    assert lines["x-load"] == "Reads and writes | at once."
    with pytest.raises(HarnessError, match="reference_nowhere"):
        reference.describe_plugin("workloads", "x-gone")
    with pytest.raises(UnknownName, match="did you mean x-load"):
        reference.describe_plugin("workloads", "x-laod")


@pytest.mark.usefixtures("third_party")
def test_the_page_has_them_all_and_marks_a_required_option() -> None:
    page = reference_pages.page("workloads")
    assert "## x-load\n\nReads and writes | at once." in page
    assert "- `high` (required): The ends of low|high.\n" in page
    assert "## x-gone\n\nWorkload 'x-gone' of reference-plugins does not load" in page


def test_an_option_that_many_plugins_share_is_described_once_and_keeps_each_default() -> None:
    page = reference_pages.page("workloads")
    assert page.count("Operations per second, over all clients") == 1
    assert "`rate: 100`" in page and "`rate: 400`" in page
    assert "`mix: {transfer: 3, read: 1}`" in page
    assert "- `accounts` (default: `8`): Number of accounts" in page


@pytest.mark.usefixtures("third_party")
def test_what_cannot_be_made_or_takes_any_option_is_described_by_its_text() -> None:
    needy = reference.describe_plugin("targets", "x-needy")
    assert [(option.name, option.required) for option in needy.options] == [("where", True)]
    assert needy.facts == {}
    free = reference.describe_plugin("clusters", "x-free")
    assert [(option.name, option.meaning) for option in free.options] == [("colour", "Which one.")]


def test_a_target_says_what_it_serves_promises_and_can_be_spoiled_by() -> None:
    raft = reference.describe_plugin("targets", "raft").to_json()
    assert "register" in raft["workloads"]
    assert {"sim", "process", "docker", "ssh"} <= set(raft["clusters"])
    assert "sim" in reference.describe_plugin("targets", "etcd").facts["clusters"]
    options = {option.name: option.meaning for option in reference.describe_plugin("clusters", "sim").options}
    assert options["stall_reads"].endswith("Real programs only.") and "loss" in options
    assert {"id": "raft-register-linearizable", "expect": "linearizable", "workload": "register"}.items() <= next(
        claim for claim in raft["claims"] if claim["workload"] == "register"
    ).items()
    assert "stale-leader-reads" in [bug["name"] for bug in raft["bugs"]]
    [election] = [option for option in raft["options"] if option["name"] == "election_ms"]
    assert election["default"] == 300


def test_packages_of_nemeses_are_named_behind_the_nemeses() -> None:
    names = reference.plugin_names("nemeses")
    assert names[: len(plugins.names("nemeses"))] == plugins.names("nemeses")
    assert reference.describe_plugin("nemeses", "standard").facts["members"] == ["partition", "kill", "pause", "clock"]
    assert set(reference.describe_plugin("nemeses", "all").facts["members"]) == set(plugins.names("nemeses"))


@pytest.mark.parametrize("kind", reference.KINDS)
def test_every_bundled_part_is_described_on_a_terminal_of_any_width(kind: str) -> None:
    for name in reference.plugin_names(kind):
        entry = reference.describe_plugin(kind, name)
        assert entry.summary
        for width in (1, 80, 120):
            told = reference.terminal_text(entry, width)
            assert told.startswith(name.replace("_", "-") + ":")
            assert all(option.name in told for option in entry.options)


def test_partial_calls_are_described_by_what_they_call_unless_they_say_more() -> None:
    def judge(level: str, *, strict: bool = False) -> None:
        """Judges a level.

        Args:
            strict: In real time.
        """

    call = partial(judge, "serializable")
    assert reference.documentation_of(call).summary == "Judges a level."
    call.__doc__ = "Judges serializability."
    assert reference.documentation_of(call) == reference.Text(
        "Judges serializability.", "", {"strict": "In real time."}
    )


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (5, "5"),
        ("10s", "10s"),
        (True, "true"),
        (("a", "b"), "[a, b]"),
        ({"availability": {"min": 0.99}}, "{availability: {min: 0.99}}"),
        ("", "''"),
        (frozenset(), "[]"),
        (Path("x"), "x"),
    ],
)
def test_values_are_written_as_in_a_plan(value: object, text: str) -> None:
    assert reference.inline(value) == text


def test_a_malformed_section_of_a_docstring_is_shown_as_prose() -> None:
    assert reference.parse_docstring("Judges.\n\nArgs:\n    none at all") == reference.Text(
        "Judges.", "Args:\n    none at all"
    )


def test_options_may_share_a_description_and_attributes_are_no_options() -> None:
    doc = "Judges.\n\nArgs:\n    least, `most`: The bounds.\n\nAttributes:\n    seen: The values."
    assert reference.parse_docstring(doc).arguments == {"least": "The bounds.", "most": "The bounds."}


@pytest.mark.parametrize("seed", range(50))
def test_arguments_are_read_back_from_any_section_that_is_written_in_google_style(seed: int) -> None:
    rng = random.Random(seed)
    words = ["lasts", "`none`", "at most", "such as 5s", "(or more)", "1, 2", "a/b"]
    wanted = {
        f"option_{place}": " ".join(rng.choices(words, k=rng.randint(1, 12))) for place in range(rng.randint(1, 6))
    }
    lines = []
    for name, text in wanted.items():
        cut = rng.randint(0, len(text.split()))
        first, rest = " ".join(text.split()[:cut]), " ".join(text.split()[cut:])
        kind = rng.choice(["", " (int)", " (str | None)"])
        lines.append(f"{name}{kind}: {first}".rstrip() + (f"\n    {rest}" if rest else ""))
    before = rng.choice(["", "Some text below.\n\n"])
    after = rng.choice(["", "\n\nReturns:\n    option_0: nothing", "\n\nAnd text at the end."])
    doc = f"A summary.\n\n{before}Args:\n{indent(chr(10).join(lines), '    ')}{after}"
    found = reference.parse_docstring(indent(doc, " " * rng.choice([0, 4])).strip())
    assert found.summary == "A summary."
    assert found.arguments == wanted
    assert ("Some text below." in found.body) == bool(before)
