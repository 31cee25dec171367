"""Generates descriptions of the installed plugins from their code, for `splitbrain list` and docs/reference."""

import inspect
import re
import textwrap
from annotationlib import Format
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

import docstring_parser
import yaml

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import HarnessError, SplitbrainError
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.basics.options import ANY, REQUIRED, Option, options_of
from splitbrain.harness.basics.plugins import printed_checker_name, printed_expectation
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.documents.commands import DeclaredClaim, OptionDocument, PluginDocument, PluginFacts
from splitbrain.harness.plans.factories import clusters_of
from splitbrain.harness.plans.nemeses import ALL, PACKAGES
from splitbrain.harness.verdicts import models

# Finds the summary of a plugin, and the descriptions of its options, in its Google-style docstrings.

_SENTENCE = re.compile(r"(?<=[.!?])\s+(?=[A-Z`])")


@dataclass(frozen=True, slots=True)
class Text:
    """A parsed docstring: its first sentence, the remaining text before its sections, and its argument descriptions."""

    summary: str = ""
    body: str = ""
    arguments: Mapping[str, str] = field(default_factory=dict)


def documentation_of(thing: Any) -> Text:
    """Returns the documentation of a class, a function or a `functools.partial` object.

    For a class, argument descriptions come from the docstrings of the class, of `__init__` and of the base classes. If
    `thing` has no docstring, the summary is the first sentence of the module's docstring.
    """
    found = [parse_docstring(doc) for doc in _written(thing)]
    arguments = {name: text for each in reversed(found) for name, text in each.arguments.items()}
    own = next((each for each in found if each.summary), Text())
    return Text(own.summary or parse_docstring(_of_module(thing)).summary, own.body, arguments)


def parse_docstring(doc: str | None) -> Text:
    """Parses a docstring. Missing parts are empty. A docstring with a malformed section is all prose."""
    doc = doc or ""
    if doc.startswith(("Args:", "Arguments:")):  # Python has then dedented the section's body
        heading, _, body = doc.partition("\n")
        doc = f"\n{heading}\n{textwrap.indent(body, '    ')}"
    try:
        parsed = docstring_parser.parse(doc, docstring_parser.DocstringStyle.GOOGLE)
    except docstring_parser.ParseError:
        return _text(inspect.cleandoc(doc), {})
    arguments = {
        name.strip("` "): " ".join((entry.description or "").split())
        for entry in parsed.params
        if entry.args[0] != "attribute"
        for name in entry.arg_name.split(",")
    }
    return _text(parsed.description or "", arguments)


def _text(prose: str, arguments: Mapping[str, str]) -> Text:
    first, _, rest = prose.strip().partition("\n\n")
    summary, *more = _SENTENCE.split(" ".join(first.split()), maxsplit=1)
    return Text(summary, "\n\n".join([*more, *filter(None, [rest.strip()])]), arguments)


def _written(thing: Any) -> list[str | None]:
    if isinstance(thing, partial):
        own = vars(thing).get("__doc__")  # `thing.__doc__` would fall back to the docstring of `partial`
        return [own, *_written(thing.func)]
    if isinstance(thing, type):
        known = [each for each in thing.__mro__ if each is not object]
        return [doc for each in known for doc in (each.__doc__, getattr(vars(each).get("__init__"), "__doc__", None))]
    return [getattr(thing, "__doc__", None)]


def _of_module(thing: Any) -> str | None:
    while isinstance(thing, partial):
        thing = thing.func
    return getattr(inspect.getmodule(thing), "__doc__", None)


# Describes a plugin, using the plugin's signature, docstrings and attributes.
#
# Plugins are not trusted. A plugin may lack newer attributes, and may raise any exception when it is imported or
# created. In a list of plugins, a load failure is reported as that plugin's summary.

KINDS = tuple(kind for kind in plugins.KINDS if kind not in ("reports", "outputs"))
"""The kinds of plugin that can be selected in a plan."""

_Factory = Callable[[], object]
"""The class or function that creates a plugin. This module never passes options to it."""

_GIVEN = {"clusters": ("nodes", "streams", "run_id"), "workloads": ("concurrency",), "protocols": ("accepted",)}
"""For each kind of plugin, the arguments that the harness takes from the plan."""

_COMMON = {
    ("targets", "bug"): "Plants one of the target's bugs, by name.",
    ("nemeses", "interval"): "Mean duration of a fault, and of the pause between two faults.",
    ("workloads", "rate"): "Operations per second, over all clients.",
}
"""Default descriptions of the options that have the same meaning in all plugins of a kind."""


@dataclass(frozen=True, slots=True)
class Setting:
    """An option of a plugin.

    `takes` describes the accepted values, and `meaning` describes the option. Each is empty if the plugin does not
    document it.
    """

    name: str
    default: Json = None
    required: bool = False
    takes: str = ""
    meaning: str = ""


@dataclass(frozen=True, slots=True)
class Entry:
    """The description of a plugin or nemesis package. `facts` holds the details that depend on its kind."""

    kind: str
    name: str
    summary: str
    text: str = ""
    options: Sequence[Setting] = ()
    facts: PluginFacts = field(default_factory=PluginFacts)

    def to_json(self) -> PluginDocument:
        """Returns the entry as a JSON object, with the facts at the top level."""
        return {
            "kind": self.kind,
            "name": self.name,
            "summary": self.summary,
            "text": self.text,
            "options": [_option_document(option) for option in self.options],
            **self.facts,
        }


def _option_document(option: Setting) -> OptionDocument:
    return {
        "name": option.name,
        "default": option.default,
        "required": option.required,
        "takes": option.takes,
        "meaning": option.meaning,
    }


def plugin_names(kind: str) -> list[str]:
    """Returns the names of the installed plugins of a kind. Nemesis packages are listed after the nemeses."""
    return plugins.names(kind) + ([*PACKAGES, ALL] if kind == "nemeses" else [])


def plugin_summary(kind: str, name: str) -> str:
    """Returns a one-line description of a plugin. If the plugin fails to load, returns the error message instead."""
    if kind == "nemeses" and name in (*PACKAGES, ALL):
        return _package(name).summary
    try:
        return documentation_of(loaded(kind, name)).summary
    except HarnessError as problem:
        return " ".join(str(problem).split())


def is_teaching_store(name: str) -> bool:
    """Returns whether a target is one of the stores that were written for splitbrain, and not a real system."""
    try:
        return loaded("targets", name).__module__.startswith("splitbrain.targets.stores.")
    except HarnessError:
        return False


def describe_plugin(kind: str, name: str) -> Entry:
    """Returns the full description of a plugin.

    Raises `UnknownName` for an unknown plugin, and `HarnessError` if the plugin fails to load.
    """
    if kind == "nemeses" and name in (*PACKAGES, ALL):
        return _package(name)
    factory = loaded(kind, name)
    text = documentation_of(factory)
    found = models.options_of(name) if kind == "checkers" else options_of(factory)
    options = {option.name: _setting(kind, option, text) for option in found if option.name not in _GIVEN.get(kind, ())}
    if isinstance(factory, type) and issubclass(factory, Cluster):
        for what, each in factory.kinds().items():
            options |= {name: only for name, only in _only_for(what, kind, each).items() if name not in options}
    if _takes_any(factory):
        options |= {
            each: Setting(each, meaning=meaning) for each, meaning in text.arguments.items() if each not in options
        }
    return Entry(kind, name, text.summary, text.body, tuple(options.values()), _FACTS[kind](factory))


def _only_for(what: str, kind: str, factory: _Factory) -> dict[str, Setting]:
    """Returns the options of one variant of a plugin, with a note such as "Real programs only" on each option."""
    text = documentation_of(factory)
    settings = [_setting(kind, option, text) for option in options_of(factory)]
    return {
        each.name: replace(each, meaning=f"{each.meaning} Real {what} only.")
        for each in settings
        if each.name not in _GIVEN[kind]
    }


def loaded(kind: str, name: str) -> _Factory:
    """Loads a plugin, converting any exception from its import to `HarnessError`."""
    try:
        factory: _Factory = plugins.load(kind, name)
    except SplitbrainError:
        raise
    except (Exception, SystemExit) as problem:
        raise HarnessError(f"{name!r} does not load: {type(problem).__name__}: {problem}") from problem
    return factory


def _setting(kind: str, option: Option, text: Text) -> Setting:
    meaning = text.arguments.get(option.name) or option.meaning or _COMMON.get((kind, option.name), "")
    required = option.default is REQUIRED
    takes = option.kind.expected if option.kind else ""
    return Setting(option.name, None if required else option.default, required, takes, meaning)


def _takes_any(factory: _Factory) -> bool:
    """Returns whether a plugin accepts `**kwargs`. The options of such a plugin are listed only in its docstring."""
    return any(
        each.kind is each.VAR_KEYWORD
        for each in inspect.signature(factory, annotation_format=Format.FORWARDREF).parameters.values()
    )


def _package(name: str) -> Entry:
    if name == ALL:
        summary = "Every fault that the cluster and the target support and that one of the target's claims covers."
        return Entry("nemeses", ALL, summary, facts={"members": plugins.names("nemeses")})
    members = list(PACKAGES[name])
    summary = f"Short for {', '.join(members[:-1])} and {members[-1]}."
    return Entry(
        "nemeses", name, summary, "The options of a package apply to each of its members.", facts={"members": members}
    )


def _of_target(factory: _Factory) -> PluginFacts:
    if (made := with_defaults(factory)) is None:
        return {}
    target = plugins.adapted(made, Target)
    claims: list[DeclaredClaim] = [
        {
            "id": claim.id,
            "expect": claim.expect.to_json(),
            "workload": claim.workload,
            "nemeses": sorted(claim.nemeses),
        }
        for claim in target.claims
    ]
    return {
        "workloads": list(target.workloads),
        "clusters": clusters_of(target),
        "claims": claims,
        "bugs": [{"name": bug.name, "story": bug.story, "shows_as": list(bug.shows_as)} for bug in target.bugs],
    }


def _of_workload(factory: _Factory) -> PluginFacts:
    return {
        "model": getattr(factory, "model", None),
        "expectations": list(getattr(factory, "expectations", ())),
    }


def _of_protocol(factory: _Factory) -> PluginFacts:
    return {"workloads": list(getattr(with_defaults(factory), "workloads", ()))}


def _of_nemesis(factory: _Factory) -> PluginFacts:
    return {"needs": sorted(getattr(with_defaults(factory), "needs", ()))}


def _of_checker(factory: _Factory) -> PluginFacts:
    types: Mapping[str, _Factory] = getattr(factory, "data_types", {})
    if not types:
        return {}
    nothing = Text()
    return {
        "models": {
            name: [_option_document(_setting("checkers", option, nothing)) for option in options_of(made)]
            for name, made in types.items()
        }
    }


_FACTS: Mapping[str, Callable[[_Factory], PluginFacts]] = {
    "targets": _of_target,
    "workloads": _of_workload,
    "nemeses": _of_nemesis,
    "checkers": _of_checker,
    "clusters": lambda _: {},
    "protocols": _of_protocol,
}


def with_defaults(factory: _Factory) -> object:
    """Creates a plugin with default options. Returns None if the factory raises an exception."""
    try:
        return factory()
    except Exception, SystemExit:
        return None


# Formatting of values for the plugin reference, shared by the terminal output and the Markdown pages.


def default_in_words(option: Setting) -> str:
    """Returns an option's default value in plan syntax.

    Returns "required" for a required option, and an empty string if the default is None.
    """
    if option.required:
        return "required"
    return "" if option.default is None else inline(option.default)


def option_meaning(option: Setting) -> str:
    """Returns the description of an option. For an undocumented option, describes the accepted values instead."""
    return as_sentence(option.meaning or (option.takes if option.takes != ANY.expected else ""))


def inline(value: object) -> str:
    """Formats a value as one line of YAML, such as `{availability: {min: 0.99}}`."""
    plain = _plain(value)
    text = yaml.safe_dump(plain, default_flow_style=True, sort_keys=False, allow_unicode=True, width=1 << 20)
    return text.removesuffix("\n").removesuffix("\n...")


def as_sentence(text: str) -> str:
    """Capitalizes the text and ends it with a full stop if needed."""
    whole = text.strip()
    if not whole:
        return ""
    return whole[0].upper() + whole[1:] + ("" if whole[-1] in ".!?" else ".")


def claims_by_faults(claims: Sequence[DeclaredClaim]) -> list[tuple[str, list[tuple[str, str]]]]:
    """Groups claims by the faults that they cover.

    Each group is a list of (expectation, workload names) pairs.
    """
    found: dict[str, dict[str, list[str]]] = {}
    for claim in claims:
        under = found.setdefault(", ".join(claim["nemeses"]), {})
        under.setdefault(inline(printed_expectation(claim["expect"])), []).append(claim["workload"])
    return [
        (faults, [(expect, ", ".join(dict.fromkeys(workloads))) for expect, workloads in expected.items()])
        for faults, expected in found.items()
    ]


def data_types_of(known: Mapping[str, Sequence[OptionDocument]]) -> list[tuple[str, list[Setting]]]:
    """Lists a checker's data types and their options. Data types with identical options share one entry."""
    found: dict[str, tuple[list[str], list[Setting]]] = {}
    for name, options in known.items():
        found.setdefault(repr(options), ([], [Setting(**option) for option in options]))[0].append(name)
    return [(", ".join(names), options) for names, options in found.values()]


def name_lists(entry: Entry) -> list[tuple[str, list[str]]]:
    """Returns the entry's lists of names, such as its workloads or clusters, each with a title."""
    by_title = {
        "Faults": entry.facts.get("members"),
        "Workloads": entry.facts.get("workloads"),
        "Clusters": entry.facts.get("clusters"),
        "Supported expectations": [printed_checker_name(name) for name in entry.facts.get("expectations", ())],
        "Required cluster capabilities": entry.facts.get("needs"),
    }
    return [(title, names) for title, names in by_title.items() if names]


def _plain(value: object) -> Json:
    """Converts a value to plain lists, mappings and scalars, so that the YAML output has no type tags."""
    if isinstance(value, Mapping):
        return {str(key): _plain(each) for key, each in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [_plain(each) for each in value]
    return value if isinstance(value, str | int | float | None) else str(value)


# Formats a reference entry for a terminal, in the style of `--help`.

TERM_MAX = 28
"""The maximum width of the name column in a list. If a name is longer, its description starts on the next line."""


def terminal_text(entry: Entry, width: int) -> str:
    """Returns the entry as text, wrapped to `width` columns."""
    return "\n\n".join("\n".join(part) for part in _parts(entry, max(width, 40)) if part)


def _parts(entry: Entry, width: int) -> Iterator[list[str]]:
    yield textwrap.wrap(f"{printed_checker_name(entry.name)}: {as_sentence(entry.summary)}", width)
    for paragraph in filter(None, entry.text.split("\n\n")):
        yield textwrap.wrap(paragraph, width)
    if entry.options:
        yield ["Options:", *_definitions(map(_option_item, entry.options), width)]
    for title, words in name_lists(entry):
        yield textwrap.wrap(f"{title}: {', '.join(words)}", width, subsequent_indent="  ", break_on_hyphens=False)
    facts = entry.facts
    for faults, expected in claims_by_faults(facts.get("claims", ())):
        under = f"Claims under {faults}:" if faults else "Claims:"
        yield [*textwrap.wrap(under, width), *_definitions(expected, width)]
    if bugs := facts.get("bugs"):
        yield ["Planted bugs:", *_definitions(((bug["name"], as_sentence(bug["story"])) for bug in bugs), width)]
    for names, options in data_types_of(facts.get("models", {})):
        yield [*textwrap.wrap(f"Options of {names}:", width), *_definitions(map(_option_item, options), width)]


def _option_item(option: Setting) -> tuple[str, str]:
    default = default_in_words(option)
    if default and not option.required:
        default = f"default: {default}"
    return option.name, " ".join(filter(None, (option_meaning(option), default and f"[{default}]")))


def _definitions(items: Iterable[tuple[str, str]], width: int) -> list[str]:
    known = list(items)
    column = 4 + max(len(term) for term, _ in known if len(term) <= TERM_MAX or len(known) == 1)
    column = min(column, 4 + TERM_MAX)
    lines = []
    for term, description in known:
        first = f"  {term}".ljust(column)
        begins = first if len(first) == column else " " * column
        if begins != first:
            lines.append(first)
        wrapped = textwrap.wrap(
            description, width, initial_indent=begins, subsequent_indent=" " * column, break_on_hyphens=False
        )
        lines += wrapped or [begins.rstrip()]
    return lines
