"""Keeps the secrets of a target out of everything that a run stores.

A plan holds `references` in place of secrets, and the values are substituted when a plugin is created. Responses,
errors and logs may repeat a value, so they are stored with reversible `masks`. Checkers see the original text.
"""

import logging
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.passwords import used_in
from splitbrain.harness.contracts import client
from splitbrain.harness.secrets import literals, masks, references
from splitbrain.harness.secrets.forms import FORMS
from splitbrain.harness.secrets.masks import Masks, regular_files, rewrite


@dataclass(frozen=True, slots=True)
class Logins:
    """`names` are those of the users, the databases and the protocol's servers."""

    passwords: tuple[str, ...] = field(default=(), repr=False)
    names: frozenset[str] = frozenset()


def logins_in(target_options: Mapping[str, Any]) -> Logins:
    """Returns the logins of a target whose secrets have been revealed."""
    for kind in ("program", "compose"):
        if isinstance(described := target_options.get(kind), Mapping):
            logins: Logins = plugins.load("definitions", kind)._logins(described)
            return logins
    return Logins()


REFERENCE = re.compile(r"\$\{([A-Za-z_][A-Za-z0-9_]*)\}")
"""Matches a reference to an environment variable."""

LITERAL_BRACE = "\ufdd2"
"""The noncharacter that stands for a password's `{` in a template, until the template is filled in."""

_PLACEHOLDER_BRACE = re.compile(r"\{(?=[\w. |:-]*\})|(?<=[$\\])\{")

CHARS_MAX = 1 << 23
"""The limit on the total length of the values that replace the references of a plugin."""

_log = logging.getLogger("splitbrain")


@dataclass(frozen=True)
class Confidential:
    """The secrets of a plan, keyed by references such as `${NAME}`. Created by `Confidential.of`.

    `texts` is the JSON value that contains the references. `target` holds the options of the target among them.
    """

    values: Mapping[str, str] = field(default_factory=dict, repr=False)
    texts: Any = field(default=None, compare=False)
    target: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def of(cls, texts: Any, environment: Mapping[str, str] | None = None) -> Confidential:
        """Looks up the secrets that a JSON value refers to.

        Unresolvable references are left unchanged, so that a stored run can be opened on another machine (see
        `require`).
        """
        given = os.environ if environment is None else environment
        pins = {found["source"]: found["pin"] for found, _ in references.found_in(texts) if found["pin"]}
        names = references.variable_names(texts)
        found = {source: _value(source, name, pins.get(source), given) for source, name in names.items()}
        return cls({f"${{{source}}}": value for source, value in found.items() if value is not None}, texts)

    @classmethod
    def of_target(cls, options: Mapping[str, Any]) -> Confidential:
        return cls.of(options).with_logins_of(options)

    def with_logins_of(self, target: Mapping[str, Any]) -> Confidential:
        """Adds the passwords that a target's protocol uses, which may be parts or decoded forms of the values."""
        return replace(self, target=target)

    @cached_property
    def logins(self) -> Logins:
        """The logins of the target, without the passwords that could not be resolved."""
        logins = logins_in(self.reveal(self.target, in_templates=True))
        absent = self.absent.keys()
        known = (password for password in logins.passwords if absent.isdisjoint(references.variable_names(password)))
        return replace(logins, passwords=tuple(known))

    @property
    def shows_password(self) -> bool:
        """Whether the password of a login cannot be masked."""
        return any(password.strip() not in self.masks.texts for password in self.logins.passwords)

    @cached_property
    def names(self) -> dict[str, str]:
        """The name of the variable for each source, including the sources that could not be resolved."""
        return references.variable_names([self.texts, list(self.values)])

    @property
    def variables(self) -> dict[str, str]:
        """The environment in which another process resolves the references to the same values."""
        sources = {reference[2:-1]: value for reference, value in self.values.items()}
        return {source: value for source, value in sources.items() if not _is_file(source)}

    @property
    def absent(self) -> dict[str, str]:
        """The entries of `names` that could not be resolved."""
        return {source: name for source, name in self.names.items() if f"${{{source}}}" not in self.values}

    @cached_property
    def masks(self) -> Masks:
        """The masks for the secrets, and for any passwords that remain in the plan, such as an image's defaults."""
        values = {
            name: self.values[key] for source, name in self.names.items() if (key := f"${{{source}}}") in self.values
        }
        taken = set(self.names.values())
        if token := client.issued_token():
            values[references.unused_name(client.TOKEN_NAME, taken)] = token

        def note(secret: str, location: str) -> str:
            if secret not in values.values():
                taken.add(name := references.unused_name(references.name_in_field(_last_key(location)), taken))
                values[name] = secret
            return " "

        rest = literals.replace_secrets(self.texts, note)
        for password in self.logins.passwords:
            note(password, "password")
        return Masks(values, shown_text(rest) if values else "")

    def missing(self, texts: Any) -> list[str]:
        """Returns the secret references in a JSON value that could not be resolved."""
        return sorted({f"${{{found['source']}}}" for found, _ in references.found_in(texts)} - set(self.values))

    def require(self) -> None:
        """Raises `UsageError` that names the variables to set, if any reference could not be resolved."""
        if not (absent := self.absent):
            return
        listed = ", ".join(f"${{{name}}}" for name in absent.values())
        subject = "variables are" if len(absent) > 1 else "variable is"
        lines = [f"cannot resolve {listed} in the plan: the {subject} not set in the environment"]
        for source, name in absent.items():
            file, label = references.location_of(source)
            if label in (references.FILE, references.TEXT) and file:
                lines.append(f"  {name} stands for the contents of the missing file {file}")
            elif label.startswith(references.LABEL_PREFIX):
                lines.append(f"  {name} stands for a password of the target in {file}")
            elif file:
                lines.append(
                    f"  {name} was read from {file}{'' if label.startswith(references.VARIABLE) else f'#{label}'}"
                )
        raise UsageError("\n".join(lines))

    def remember(self) -> dict[str, str]:
        """Saves the values in the secret store. Returns the key of each value by the name of its variable."""
        try:
            return {self.names[source]: references.store_secret(value) for source, value in self.variables.items()}
        except OSError as problem:
            place = references.store_directory()
            _log.warning("a replay will need the variables again: cannot write to %s: %s", place, problem.strerror)
            return {}

    def reveal(self, value: Any, *, in_templates: bool = False) -> Any:
        """Returns a JSON value with references replaced by their secrets. Raises `UsageError` past `CHARS_MAX`.

        With `in_templates`, a password gets `LITERAL_BRACE` wherever its own brace would look like a placeholder.
        """
        total = 0

        def secret(found: re.Match[str]) -> str:
            nonlocal total
            if (whole := self.values.get(f"${{{found['source']}}}")) is None:
                return found[0]
            part = whole[int(found["start"]) : int(found["stop"])] if found["slice"] else whole
            name = self.names[found["source"]]
            if in_templates and literals.is_secret_name(name) and not found["source"].endswith(references.TEXT):
                part = _PLACEHOLDER_BRACE.sub(LITERAL_BRACE, part)
            if (total := total + len(part)) > CHARS_MAX:
                raise UsageError(f"with ${{{name}}}, the plan's variables exceed the limit of {CHARS_MAX} characters")
            return part

        return references.replace_references(value, secret)

    def hide(self, value: Any) -> Any:
        """Returns a JSON value with its secrets masked."""
        return self.masks.hide(value) if self.masks else value

    def hide_in_files(self, directory: Path) -> None:
        """Masks the secrets in all files under `directory`. Raises `OSError`."""
        for path in regular_files(directory) if self.masks else ():
            rewrite(path, path, self.masks.hide)


class RedactingRecorder:
    """A history recorder that masks secrets."""

    def __init__(self, recorder: Any, confidential: Confidential) -> None:
        self._recorder = recorder
        self._masks = confidential.masks
        self._of_harness: set[int] = set()

    def invoke(self, time: int, process: int, f: str, key: str | int | None, value: Any, node: str | None, /) -> int:
        encode = self._masks.encode_record if process < 0 else self._masks.encode
        index: int = self._recorder.invoke(time, process, f, encode(key), encode(value), node)
        if process < 0:
            self._of_harness.add(index)
        return index

    def complete(
        self, invocation: int, time: int, type: int, value: Any, error: Any, server: str | None = None, /
    ) -> int:
        encode = self._masks.encode_record if invocation in self._of_harness else self._masks.encode
        error = self._masks.encode_record(error, "error")
        index: int = self._recorder.complete(invocation, time, type, encode(value), error, server)
        return index


def _value(source: str, name: str, pin: str | None, environment: Mapping[str, str]) -> str | None:
    """Returns the recorded value of a source, or else its present value, or else the value of its variable."""
    if _is_file(source):
        return references.read_source(source)
    if pin and (recorded := references.stored_secret(pin)) is not None:
        return recorded
    present = environment[source] if source in environment else references.read_source(source)
    return environment.get(name) if present is None else present


def _is_file(source: str) -> bool:
    return source.endswith(f"#{references.FILE}")


def _last_key(location: str) -> str:
    return next((key for key in reversed(location.split(".")) if key and not key.isdigit()), "plan")


def shown_text(value: Any) -> str:
    """Returns the text that a JSON value shows apart from its references."""
    return "\n".join(references.words_in(references.replace_references(value, lambda _: " ")))


# Replaces every occurrence of a target's passwords with a reference, whatever the field that holds it is called.
#
# One occurrence that stays in a plan discloses a password, and turns its mask off. A password that is also a name, such
# as `postgres`, has to stay: references in place of a program or a user would give it away all the same.

_FREE_TEXT = re.compile(
    r"/given/.*"
    r"|.*/(command|argv|members|leave|join)/[1-9]\d*"
    r"|.*/(environment|env|headers)/[^/]+"
    r"|/program/(.*/)?files/[^/]+"
    r"|.*/(contents|password|request|each|ready/path)"
    r"|.*/client/.+/(body|begin|session|after_create)(/.*)?"
)
"""Matches the paths of the fields that may hold a reference. The others define the structure of the system."""

_OUTSIDE_NAME = r"(?:(?<![_./${-])|(?<=:-))", r"(?![_/-]|\.\w|://)"
"""The boundaries of a plain word that is not a part of a name, a path, an option or a placeholder."""

_WITH_DEFAULT = re.compile(r"\$\\?\{\w+:-([^{}]*)\}")
"""Matches `${NAME:-default}`, also as the given options of a plan store it."""


def without_passwords(target: Mapping[str, Any], files: Sequence[Path], typed: Any = None) -> dict[str, Any]:
    """Returns a target's description without its passwords. Raises `UsageError`.

    The description comes from `files`, of which the first may be a directory, and from the JSON value `typed`.
    """
    confidential = Confidential.of_target(target)
    sources = _Sources(confidential, files, typed)
    passwords = {*confidential.logins.passwords, *_recognised(target, confidential, sources)}
    passwords = {password for password in passwords - confidential.logins.names if not masks.is_common(password)}
    spellings = _spellings(passwords, target, sources)
    if not spellings:
        return dict(target)
    remaining = shown_text(_replaced(target, spellings, lambda _value: " "))
    concealable = [password for password in passwords if not masks.shows(remaining, password)]
    return dict(_replaced(target, _spellings(concealable, target, sources), sources.reference))


def withheld_from_options(options: Mapping[str, Any], files: Sequence[Path]) -> dict[str, Any]:
    """Like `without_passwords`, for the options of a target that is a plugin. Any of them may hold a reference."""
    return dict(without_passwords({"given": options}, files, typed=options)["given"])


def passwords_written_in(settings: Mapping[str, Any]) -> list[str]:
    """Returns the passwords that a name or a syntax marks in the settings of a target, as the user wrote them."""
    return list(filter(_is_literal, [*_marked_by_name(settings), *_marked_by_use(settings)]))


class _Sources:
    """The places to which a plan can refer for a value. `written` has the reference of each value that has one."""

    def __init__(self, confidential: Confidential, files: Sequence[Path], typed: Any) -> None:
        self._files = files
        self._typed = typed
        self._count = len(confidential.names)
        self.written = {
            confidential.values[match[0]]: match[0]
            for match, _ in references.found_in(confidential.texts)
            if match[0] in confidential.values and references.is_written_password(match["source"])
        }

    @cached_property
    def _texts(self) -> dict[Path, dict[str, str]]:
        return {file: references.texts_in(file) for file in self._files if file.is_file()}

    @cached_property
    def _all_text(self) -> str:
        return "\n".join(references.words_in([self._typed, *self._texts.values()]))

    def has(self, value: str) -> bool:
        """Returns whether the user wrote a value, which may otherwise be the default of a public image."""
        return value in self._all_text or value.replace("$", "$$") in self._all_text

    def reference(self, value: str) -> str:
        if value not in self.written:
            self.written[value] = f"${{{self._in_file(value) or self._in_store(value)}}}"
        return self.written[value]

    def _in_file(self, value: str) -> str | None:
        for file, texts in self._texts.items():
            if label := references.label_of(value, texts):
                return references.source_in_file(file, label)
        return None

    def _in_store(self, value: str) -> str:
        """Returns a pinned source for a value that no file has in this form, such as one from the command line."""
        self._count += 1
        source = references.source_in_file(self._files[0], f"{references.LABEL_PREFIX}{self._count}")
        try:
            return f"{source}@{references.store_secret(value)}"
        except OSError as problem:
            raise UsageError(
                f"cannot keep a password in {references.store_directory()}: {problem.strerror}: "
                "set XDG_STATE_HOME, or put the password in an environment variable and write ${NAME}"
            ) from None


def _recognised(target: Mapping[str, Any], confidential: Confidential, sources: _Sources) -> list[str]:
    """Returns the passwords that a name or a syntax marks, such as those with which services log in to each other."""
    passwords = [*sources.written, *filter(sources.has, _marked_by_name(target)), *_marked_by_use(target)]
    for source, value in confidential.variables.items():
        if literals.is_secret_name(confidential.names[source]):
            passwords.append(value.strip())
    return list(filter(_is_literal, passwords))


def _marked_by_name(settings: Mapping[str, Any]) -> list[str]:
    """Returns the passwords in the fields and the options that are named like one, also as defaults of variables."""
    passwords = []

    def note(secret: str, _location: str) -> str:
        passwords.append(secret)
        return secret

    literals.replace_secrets(references.map_texts(settings, lambda text: _WITH_DEFAULT.sub(r"\1", text)), note)
    return passwords


def _marked_by_use(settings: Mapping[str, Any]) -> list[str]:
    return [password for setting in _settings(settings) for password in used_in(setting)]


def _is_literal(password: str) -> bool:
    return literals.is_literal(password) and "$\\{" not in password


def _settings(value: Any, key: str = "") -> Iterator[str]:
    """Yields each text as `KEY=TEXT`, and each command as one line."""
    if isinstance(value, str):
        yield f"{key}={value}"
    elif isinstance(value, Mapping):
        for name, inner in value.items():
            yield from _settings(inner, name)
    elif isinstance(value, list) and all(isinstance(word, str) for word in value):
        yield " ".join(value)
    elif isinstance(value, list):
        for inner in value:
            yield from _settings(inner)


def _spellings(passwords: Iterable[str], target: Mapping[str, Any], sources: _Sources) -> dict[str, str]:
    """Maps each text with which the target spells a password, or an escaped form of it, to the value that it means."""
    everything = "\n".join(references.words_in(target))
    spellings: dict[str, str] = {}
    for password in sorted(passwords):
        forms = {form(password) for form in FORMS.values()}
        # A pattern has replaced only the start of a password that contains a blank or a quote.
        parts = [part for part in sources.written if part != password and part in password]
        for value in sorted({password} | {form for form in forms if len(form) >= literals.CHARS_MIN}):
            texts = {value.replace("${", "$\\{"), REFERENCE.sub(r"${{\1}}", value)}
            texts |= {text.replace(part, sources.written[part]) for text in texts for part in parts}
            spellings |= {text: value for text in texts if text in everything}
    return spellings


def _replaced(target: Mapping[str, Any], spellings: Mapping[str, str], replace: Callable[[str], str]) -> Any:
    """Applies `replace` to the value of each spelling in the free text of a target, outside its references."""
    longest_first = sorted(spellings, key=len, reverse=True)
    pattern = re.compile("|".join([*map(_occurrence, longest_first), references.PATTERN.pattern]))

    def walk(value: Any, path: str) -> Any:
        if isinstance(value, Mapping):
            return {key: walk(inner, f"{path}/{str(key).replace('/', '_')}") for key, inner in value.items()}
        if isinstance(value, list):
            return [walk(inner, f"{path}/{place}") for place, inner in enumerate(value)]
        text = str(value)  # an option on the command line may be a number
        if not _FREE_TEXT.fullmatch(path) or (text.startswith("/") and os.path.exists(text)):  # noqa: PTH110 - never raises
            return value
        changed = pattern.sub(lambda match: replace(spellings[match[0]]) if match[0] in spellings else match[0], text)
        return changed if changed != text and (isinstance(value, str) or path.startswith("/given/")) else value

    return walk(target, "")


def _occurrence(text: str) -> str:
    before, after = _OUTSIDE_NAME if masks.is_word(text) else ("", "")
    return before + masks.occurrence(text) + after


# Refers to the secrets files of a target from its description in a plan.

SECRETS = "secrets"
"""The target option that lists the secrets which the nodes can see, but which the description does not contain."""

_PATH = re.compile(r"""(?<![\w./])/[^\s:,;='"`()<>|&#]+""")


def with_secrets(target: Mapping[str, Any], files: Iterable[Path], more: Iterable[str] = ()) -> dict[str, Any]:
    """Adds references to the secrets `files`, and the references in `more`, to a target's option `secrets`."""
    own = (f"${{{references.source_in_file(file, references.FILE)}}}" for file in files)
    listed = list(dict.fromkeys([*target.get(SECRETS, ()), *own, *more]))
    return {**target, SECRETS: listed} if listed else dict(target)


def named_in(fields: Mapping[str, Any]) -> list[Path]:
    """Returns the secrets files that the fields of a target file name, as in `--key-file={folder}/tls.key`."""
    folder, found = str(fields["folder"]), list[Path]()

    def note(text: str) -> str:
        text = references.PATTERN.sub(" ", text).replace("{folder}", folder)
        paths = (Path(path) for path in (text, *_PATH.findall(text)) if path.startswith("/") and os.path.isfile(path))  # noqa: PTH113 - never raises
        found.extend(path for path in paths if literals.is_secrets_file(path, Path(folder)))
        return text

    references.map_texts(fields, note)
    return found


def embedded_text(file: Path, folder: Path, text: str | None = None) -> str:
    """Returns the `text` of a file for a plan: a reference for a secrets file, and otherwise the contents.

    A file that refers to variables is a template, whatever its name.
    """
    text = file.read_text(encoding="utf-8") if text is None else text
    is_secret = literals.is_secrets_file(file, folder) and "${" not in text
    return f"${{{references.source_in_file(file, references.TEXT)}}}" if is_secret else text
