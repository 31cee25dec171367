"""Finds the login that a compose service gives its Redis server."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from pathlib import PurePosixPath

from splitbrain.harness.contracts._service_settings import ServiceSettings, directives_in, without_comments
from splitbrain.targets._protocols.logins import checked

_SHELLS = ("sh", "bash", "ash", "dash")

_ARGUMENT_VARIABLES = ("REDIS_ARGS", "VALKEY_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS")

_PASSWORD_VARIABLES = (
    "REDIS_PASSWORD",
    "VALKEY_PASSWORD",
    "KEYDB_PASSWORD",
    "DFLY_requirepass",
    "DFLY_PASSWORD",
    "REDISCLI_AUTH",
    "VALKEYCLI_AUTH",
)

_VARIABLE = re.compile(r"'[^']*'|\\.|\$(\w+)|\$\{(\w+)(?::?([-?])([^}]*))?\}")
"""A shell variable, or quoted text in which none is expanded."""

_MARK = re.compile("\0([0-9]+)\0")


def login_of(environment: Mapping[str, str], command: Sequence[str]) -> dict[str, str]:
    """Returns the options `password` and perhaps `user`. Arguments outrank variables, which some images ignore."""
    arguments = [_arguments(command, environment)]
    arguments += [_split(environment[name]) for name in _ARGUMENT_VARIABLES if name in environment]
    logins = [login for words in arguments for login in _logins(words)]
    logins += [{"password": environment[name]} for name in _PASSWORD_VARIABLES if environment.get(name)]
    return next(iter(logins), {})


def login_in_files(node: ServiceSettings) -> dict[str, str]:
    """Returns the password of `requirepass`, or else the login of the last ACL user."""
    passwords = [{"password": password} for password in node.values("requirepass", directives_in) if password]
    users = [login for rules in node.values("user", directives_in) for login in _logins(["--user", rules])]
    if not passwords and not users and node.values("aclfile"):
        node.unread["the login"] = "it is in an ACL file"
    return checked(node, next(iter(passwords + users), {}))


def _arguments(command: Sequence[str], environment: Mapping[str, str]) -> list[str]:
    """Returns the words of a command, or of the script that it passes to a shell."""
    for place, word in enumerate(command):
        if PurePosixPath(word).name not in _SHELLS:
            continue
        for flag, script in zip(command[place + 1 :], command[place + 2 :], strict=False):
            if re.fullmatch(r"-[a-z]*c[a-z]*", flag):
                return _script_words(script, environment)
    # Redis also accepts an option and its value in one argument.
    return [part for word in command for part in (_split(word) if re.match(r"--[\w-]+ ", word) else [word])]


def _script_words(script: str, environment: Mapping[str, str]) -> list[str]:
    """Splits a script into words. Variables are filled in afterwards, so that quotes in their values stay text."""
    values: list[str] = []

    def mark(match: re.Match[str]) -> str:
        name = match[1] or match[2]
        if name is None:
            return match[0]
        values.append(environment.get(name) or (match[4] if match[3] == "-" else ""))
        return f"\0{len(values) - 1}\0"

    marked = _VARIABLE.sub(mark, without_comments(script.replace("\0", "").replace("\\\n", "")))
    words = _split(marked, operators=";&|")
    computed = ("$(", "`")  # only the shell knows such a value
    return [
        "" if any(sign in word for sign in computed) else _MARK.sub(lambda match: values[int(match[1])], word)
        for word in words
    ]


def _split(line: str, operators: str = "") -> list[str]:
    words = shlex.shlex(line, posix=True, punctuation_chars=operators)
    words.whitespace_split = True
    words.commenters = ""
    try:
        return list(words)
    except ValueError:  # an unclosed quote
        return line.split()


def _logins(words: Sequence[str]) -> Iterator[dict[str, str]]:
    """Yields the default user's passwords, the last and effective one first, and then those of ACL users."""
    for place, word in reversed(list(enumerate(words))):
        option, is_joined, value = word.partition("=")
        password = value if is_joined else "".join(words[place + 1 : place + 2])
        if option == "--requirepass" and password:
            yield {"password": password}
    for place, word in enumerate(words):
        if word != "--user":
            continue
        rules = " ".join(takewhile(lambda rule: not rule.startswith("--"), words[place + 1 :])).split()
        passwords = [rule[1:] for rule in rules if rule.startswith(">")]
        if passwords and "on" in rules:
            yield {"user": rules[0], "password": passwords[0]}
