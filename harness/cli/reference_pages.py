"""Generates the Markdown reference, one page per kind of plugin, for `splitbrain list --markdown FOLDER`.

A page has each plugin's summary, and every option with its default. `splitbrain list KIND NAME` has the rest.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.basics import files
from splitbrain.harness.basics.errors import HarnessError, RecordingError
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.cli import reference
from splitbrain.harness.cli.reference import Entry, Setting, as_sentence, default_in_words, option_meaning

_INTRODUCTIONS = {
    "targets": "A target is a system under test. `splitbrain list targets NAME` also prints its workloads and "
    "claims, and describes the bugs that the option `bug` plants.",
    "workloads": "A workload generates [client operations](../target-file.md#operations). Select one with "
    "`--workload NAME`. `splitbrain list workloads NAME` also prints the expectations that it supports.",
    "nemeses": "A nemesis injects one family of [faults](../faults.md). Select nemeses with `--nemesis NAME,NAME`. "
    "`splitbrain list nemeses NAME` has more details.",
    "checkers": "A [checker](../checkers.md) verifies a property of a history. Select one with `--expect NAME`.",
    "protocols": "A protocol supplies the clients for [any server that speaks it](../databases.md), as in "
    "`client: {NAME: {OPTION: VALUE}}`. With a compose file, the login comes from the service's command or variables.",
    "clusters": "A cluster runs the nodes. Select one with `--cluster NAME`. "
    "[Installation](../install.md#what-each-cluster-needs) lists their requirements.",
}

_KINDS_WITH_TEXT = ("checkers", "protocols")
"""The kinds whose docstrings define names, such as those of anomalies. The guides explain the other kinds."""

_STATED_ONCE = {
    "targets": {"version": "The [release to download](../install.md#other-versions)."},
    "workloads": {
        "keys": "Number of keys, such as registers, lists or queues.",
        "mix": "Relative frequency of each kind of operation.",
        "rate": "Operations per second, over all clients.",
    },
    "checkers": {"initial": "The state of each object before the first write."},
}
"""The options that have one meaning on a page, although each plugin words it for its own subject."""

_CODE = re.compile(r"(`+[^`]*`+)")
_MARKUP = re.compile(r"([\\*_\[\]<>])")


def write_pages(folder: Path) -> list[Path]:
    """Writes all pages to `folder`. Creates the directory if necessary. Raises `RecordingError`."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as problem:
        raise RecordingError(f"cannot create {folder}: {problem.strerror}") from problem
    return [files.write(folder / f"{kind}.md", page(kind)) for kind in reference.KINDS]


def page(kind: str) -> str:
    """Returns the page for a plugin kind: the shared options, and a section for each plugin."""
    described = {printed_checker_name(name): _described(kind, name) for name in reference.plugin_names(kind)}
    parts = [f"# {kind.capitalize()}", _INTRODUCTIONS[kind]]
    if common := _common(one for one in described.values() if isinstance(one, Entry)):
        parts += ["## Common options", "\n".join(list_item(name, "", meaning) for name, meaning in common.items())]
    for name, entry in described.items():
        parts += [f"## {name}", *_section(entry, common)]
    return "\n\n".join(parts) + "\n"


def list_item(name: str, default: str, meaning: str) -> str:
    """Returns the line of an option or a field. Many have no default, which would leave a table's column empty."""
    note = "" if not default else " (required)" if default.strip("`") == "required" else f" (default: {default})"
    return f"- `{name}`{note}: {' '.join(meaning.split())}"


def _described(kind: str, name: str) -> Entry | HarnessError:
    try:
        entry = reference.describe_plugin(kind, name)
    except HarnessError as problem:
        return problem
    return replace(entry, options=[_on_page(entry, option) for option in entry.options])


def _on_page(entry: Entry, option: Setting) -> Setting:
    """Returns an option with its meaning in Markdown. A workload reveals its default `mix` only once it is made."""
    meaning = _STATED_ONCE.get(entry.kind, {}).get(option.name) or _prose(option_meaning(option))
    if (entry.kind, option.name) == ("workloads", "mix"):
        workload = reference.with_defaults(reference.loaded(entry.kind, entry.name))
        option = replace(option, default=getattr(workload, "mix", option.default))
    return replace(option, meaning=meaning)


def _common(described: Iterable[Entry]) -> dict[str, str]:
    """Returns the most frequent meaning of each option that several plugins share."""
    uses = Counter((option.name, option.meaning) for entry in described for option in entry.options)
    return dict(sorted(dict(pair for pair, count in reversed(uses.most_common()) if count > 1).items()))


def _section(entry: Entry | HarnessError, common: Mapping[str, str]) -> Iterator[str]:
    if isinstance(entry, HarnessError):
        yield _prose(as_sentence(str(entry)))
        return
    yield _prose(as_sentence(entry.summary))
    if entry.text and entry.kind in _KINDS_WITH_TEXT:
        yield _prose(entry.text)
    shared = [one for one in entry.options if common.get(one.name) == one.meaning]
    if shared:
        yield f"[Common options](#common-options): {', '.join(map(_with_default, shared))}."
    passed_on = _options_of_protocol(entry)
    if of_clients := [one for one in entry.options if one.name in passed_on and one not in shared]:
        yield f"Options of [its protocol](protocols.md#{entry.name}): {', '.join(map(_with_default, of_clients))}."
    if own := [one for one in entry.options if one not in shared + of_clients]:
        yield "\n".join(list_item(one.name, _code(default_in_words(one)), one.meaning) for one in own)
    for title, names in _name_lists(entry):
        if names:
            yield f"{title}: {', '.join(map(_code, names))}."


def _options_of_protocol(entry: Entry) -> set[str]:
    """Returns the options that a bundled database passes on to the protocol of the same name."""
    if entry.kind != "targets" or entry.name not in reference.plugin_names("protocols"):
        return set()
    protocol = _described("protocols", entry.name)
    return {option.name for option in protocol.options} if isinstance(protocol, Entry) else set()


def _name_lists(entry: Entry) -> list[tuple[str, list[str]]]:
    if entry.kind == "targets":
        return [("Planted bugs", [bug["name"] for bug in entry.facts.get("bugs", ())])]
    if entry.kind == "workloads":
        return []
    return [] if "members" in entry.facts else reference.name_lists(entry)  # a package's summary names its members


def _with_default(option: Setting) -> str:
    default = default_in_words(option)
    return _code(f"{option.name}: {default}" if default else option.name)


def _prose(text: str) -> str:
    """Escapes the Markdown characters in docstring text, except inside backticks."""
    return "".join(
        part if part.startswith("`") else _MARKUP.sub(r"\\\1", part) for part in _CODE.split(text.replace("``", "`"))
    )


def _code(text: str) -> str:
    return f"`{text}`" if text else ""
