"""The settings of one service, from its command, its variables and its mounted files."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import PurePosixPath

from splitbrain.harness.contracts._service_settings.commands import Command, commands_of, settings_in_arguments
from splitbrain.harness.contracts._service_settings.formats import (
    Setting,
    is_settings_file,
    settings_in,
    with_own_variables,
)
from splitbrain.harness.contracts._service_settings.mounted import Mounted, Unreadable

_HOLDS_ARGUMENTS = re.compile(r".*(?:ARGS|FLAGS|OPTS|OPTIONS|EXTRA|SERVERS)")
_VARIABLE = re.compile(r"\$(\w+)|\$\((\w+)\)|\$\{(\w+)(?::?-([^}]*))?\}")
_COMPUTED = re.compile(r"[$`]|\{\{")
_PORT = re.compile(r"(?:.*:)?([1-9][0-9]{0,4})(?![\w.:])")
"""A port, perhaps after a host. 0 turns a port off."""

_NOT_MOUNTED = "it is not mounted from this machine"

_Syntax = Callable[[str, str], Sequence[Setting]]
"""Returns the settings of a file, given its path and its text."""


@dataclass(frozen=True)
class ServiceSettings:
    """What a compose file says about a service.

    `host_names` are the names by which other services reach it. `server_names` are shell patterns for the programs
    whose arguments count. `unread` gains the reason for each file or value that a lookup could not read.
    """

    environment: Mapping[str, str]
    command: Sequence[str]
    image: str = ""
    mounted: Mounted = field(default_factory=Mounted)
    host_names: Sequence[str] = ()
    server_names: Sequence[str] = ()
    unread: dict[str, str] = field(default_factory=dict, init=False, compare=False)
    _read: dict[_Syntax, Sequence[Sequence[Setting]]] = field(default_factory=dict, init=False, compare=False)

    @property
    def image_name(self) -> str:
        """The name of the image without its registry, its owner and its tag."""
        return self.image.partition("@")[0].rpartition("/")[2].partition(":")[0]

    @cached_property
    def commands(self) -> Sequence[Command]:
        return commands_of(self.command, self._script)

    @property
    def main(self) -> Command | None:
        """The last command that starts a server, or else the last one that does any work."""
        working = [command for command in reversed(self.commands) if not command.is_idle]
        return next((command for command in working if command.runs(*self.server_names)), next(iter(working), None))

    def runs(self, *patterns: str) -> bool:
        """Returns whether a shell pattern matches the image, the program, its first argument, or one of its flags."""
        words = self.main.words if self.main else ()
        flags = (word for word in words if word.startswith("-"))
        names = (self.image_name, *(PurePosixPath(word).name for word in words[:2]), *flags)
        return any(fnmatchcase(name, pattern) for name in names for pattern in patterns)

    def values(self, name: str, syntax: _Syntax = settings_in) -> list[str]:
        """Returns the effective values of the settings whose whole name matches a regular expression.

        Case is ignored, and `_` also stands for `-` and `.`. An argument overrides the variables and the files, and a
        later line overrides an earlier one. Servers differ in the order of variables and files, so all of those count.
        """
        pattern = _name_pattern(name)

        def effective(source: Sequence[Setting]) -> list[str]:
            matching = (setting for setting in source if pattern.fullmatch(setting.name))
            return list({setting.name.lower(): self._expanded(setting.value) for setting in matching}.values())

        others = [value for source in (self._variables, *self._files(syntax)) for value in effective(source)]
        return list(dict.fromkeys(effective(self._arguments) or others))

    def names(self, name: str) -> list[str]:
        """Returns the whole names of the files' settings that match a regular expression, as for `values`."""
        pattern = _name_pattern(name)
        return [setting.name for source in self._files() for setting in source if pattern.fullmatch(setting.name)]

    def sets(self, name: str, value: str = ".*") -> bool:
        """Returns whether a regular expression matches one of the `values` of a setting."""
        return any(re.fullmatch(value, given, re.IGNORECASE) for given in self.values(name))

    def ports(self, name: str) -> list[int]:
        """Returns the ports in the `values` of a setting. A value may list several, each after a host."""
        ports = []
        for value in self.values(name):
            for address in (word for item in value.split(",") for word in item.split()[:1]):
                if (port := _PORT.match(address)) and int(port[1]) < 1 << 16:
                    ports.append(int(port[1]))
                elif _COMPUTED.search(address):
                    self.unread[f"the port {value}"] = "it is computed when the service starts"
        return list(dict.fromkeys(ports))

    def mentions(self, word: str) -> bool:
        """Returns whether the value of any setting contains a word, such as a host name or a port."""
        pattern = re.compile(rf"(?<![\w.-]){re.escape(word)}(?![\w-])")
        sources = (self._arguments, self._variables, *self._files())
        return any(pattern.search(self._expanded(setting.value)) for source in sources for setting in source)

    @cached_property
    def _arguments(self) -> Sequence[Setting]:
        in_variables = (value.split() for name, value in self.environment.items() if _HOLDS_ARGUMENTS.fullmatch(name))
        lists = (*in_variables, self.main.words if self.main else ())
        return [setting for words in lists for setting in settings_in_arguments(words)]

    @property
    def _variables(self) -> Sequence[Setting]:
        return list(map(Setting._make, self.environment.items()))

    def _files(self, syntax: _Syntax = settings_in) -> Sequence[Sequence[Setting]]:
        if syntax not in self._read:
            self._read[syntax] = [list(with_own_variables(self._of_file(path, (), syntax))) for path in self.paths]
        return self._read[syntax]

    @cached_property
    def paths(self) -> Sequence[str]:
        """The files of settings that count, the most likely first.

        If the service names a file, the others of that type are taken to be those of other services.
        """
        named = self._named_files()
        types = {PurePosixPath(name).suffix for name in named}
        paths = list(filter(None, named.values()))
        others: list[str] = []
        for mount_point in self.mounted.mounts:
            with self._reading(mount_point):
                others += self.mounted.settings_files(mount_point)
        paths += (path for path in reversed(others) if PurePosixPath(path).suffix not in types)
        return list(dict.fromkeys(paths))

    def _named_files(self) -> dict[str, str | None]:
        """Returns the path of each file of settings that the command or a variable names. None means not mounted."""
        named: dict[str, str | None] = {}
        for name in self._file_names(self.main.words if self.main else ()):
            named[name] = self.mounted.find(name) or self._copied_from(name)
            if named[name] is None:
                self.unread[name] = _NOT_MOUNTED
        for name in self._file_names(list(self.environment.values())):
            if path := self.mounted.find(name):
                named[name] = path
        return named

    def _file_names(self, words: Sequence[str]) -> list[str]:
        return [name for word in words if is_settings_file(name := self._expanded(word.rpartition("=")[2]))]

    def _copied_from(self, name: str) -> str | None:
        """A server that rewrites its file often gets a copy of a mounted one."""
        copies = (command.words for command in self.commands if command.program == "cp" and len(command.words) > 2)
        return next((self.mounted.find(words[-2]) for words in copies if words[-1] == name), None)

    def _of_file(self, path: str, including: Sequence[str], syntax: _Syntax) -> list[Setting]:
        settings: list[Setting] = []
        with self._reading(path):
            for setting in syntax(path, self.mounted.text(path)):
                is_in_block = setting.name.endswith(".include") and is_settings_file(setting.value)
                if setting.name != "include" and not is_in_block:
                    settings.append(setting)
                elif not (included := self.mounted.find(setting.value, posixpath.dirname(path))):
                    self.unread[setting.value] = _NOT_MOUNTED
                elif included not in (*including, path):
                    blocks = setting.name.removesuffix("include")
                    inner = self._of_file(included, (*including, path), syntax)
                    settings += (Setting(blocks + name, value) for name, value in inner)
        return settings

    def _script(self, name: str) -> str | None:
        """Returns the text of a mounted shell script."""
        if path := self.mounted.find(name):
            with self._reading(path):
                text = self.mounted.text(path)
                return text if name.endswith(".sh") or re.match(r"#!.*sh\b", text) else None
        return None

    @contextmanager
    def _reading(self, path: str) -> Iterator[None]:
        try:
            yield
        except (Unreadable, ValueError) as problem:
            self.unread[path] = str(problem)

    def _expanded(self, value: str) -> str:
        """Fills in the variables that the service has."""

        def filled(match: re.Match[str]) -> str:
            return self.environment.get(match[1] or match[2] or match[3]) or match[4] or match[0]

        return _VARIABLE.sub(filled, value)


def is_variable(value: str) -> bool:
    """Returns whether one of the `values` of a setting still names a variable, because the service lacks it."""
    return bool(_VARIABLE.fullmatch(value))


def _name_pattern(name: str) -> re.Pattern[str]:
    return re.compile(name.replace("_", "[-_.]"), re.IGNORECASE)
