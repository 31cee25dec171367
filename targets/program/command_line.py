"""Splitting of a target file's commands into words. Shell syntax is rejected, since no shell runs the commands.

Only syntax that clearly needs a shell is rejected. Arguments that use special characters literally are accepted, such
as `--bind *`, `-cp lib/*`, `Main$Inner` and `--url=http://h/?a=1&b=2`.
"""

from __future__ import annotations

import glob
import json
import re
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path, PurePath

from splitbrain.targets.program import templates

_SINGLE_QUOTED, _DOUBLE_QUOTED, _ESCAPED = r"'[^']*'", r'"(?:[^"\\]|\\.)*"', r"\\."
_QUOTED = re.compile(f"{_SINGLE_QUOTED}|{_DOUBLE_QUOTED}|{_ESCAPED}", re.DOTALL)
_WORD = re.compile(rf"(?:{_QUOTED.pattern}|[^ \t\r\n'\"\\])+", re.DOTALL)

_EXPANSION = re.compile(
    r"\$\(|`|\$\{(?!\{?\w+\}|\w+:-[^{}]*\})|\$[A-Z_][A-Z0-9_]*\b|(?<![^=:/\"])\$(?:[a-z_]\w*|[$@0-9])"
)
_VARIABLE = re.compile(r"\$\{(\w+)(?::-[^{}]*)?\}")
_OPERATOR = re.compile(r"^(?:\d*[<>]|[|&;]|#$)|[;&|]$|&&|\|\||^[^=]*[^-=]>")
_SEPARATOR = re.compile(r"[^=]*?[;|](.+)")
_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL)
_BUILTIN = re.compile(r"cd|exec|exit|export|source|set|unset|ulimit|umask|trap|eval|if|for|while|until|[.{!]|\(.*")
_PREPARATION = re.compile(r"mkdir|cp|mv|rm|ln|touch|chmod|chown|echo|sleep")
_TAKE_OPERATORS = frozenset(("-exec", "-execdir", "expr", "tr", "tmux"))
_CLASS_PATH = ("-cp", "-classpath", "--class-path")

_SHELL = re.compile(r"(?:a|ba|da|k|mk|z|fi)?sh|su|runuser|flock|script")
_POSIX_SHELL = re.compile(r"(?:a|ba|da|k|mk|z)?sh")
_INTERPRETER = re.compile(r"(?:python|perl|ruby|node|php)[\d.]*")
_SCRIPT_OPTION = re.compile(r"-[a-zA-Z]*[cer]|--command|--eval")


def split(line: str, folder: Path | None) -> list[str]:
    """Splits the command `line` into words. Raises ValueError with a suggested correction if it needs a shell.

    `folder` is the directory of the target file, or None if the command does not use this machine's files.
    """
    line = _QUOTED.sub(lambda quoted: "" if quoted[0] == "\\\n" else quoted[0], line).strip()
    words = shlex.split(line)
    if not words:
        return words
    typed = list(_WORD.finditer(line))
    if assignment := _ASSIGNMENT.fullmatch(words[0]):
        instead = f"environment: {{{assignment[1]}: {json.dumps(assignment[2])}}}" if folder else f"env {line}"
        raise ValueError(f"{typed[0][0]!r} is shell syntax, but no shell runs the command: write {instead}")
    for place, found in enumerate(typed):
        word, before = found[0], words[:place]
        starts_script = place == 0 and (_BUILTIN.fullmatch(word) or ("\n" in line and _PREPARATION.fullmatch(word)))
        if starts_script or _needs_shell(word, before, folder):
            raise ValueError(
                f"{word!r} is shell syntax, but no shell runs the command: write {_in_shell(line, folder)}, or put "
                "the word in single quotes to pass it as it is"
            )
        if line[: found.start()].endswith("\n") and _starts_command(word, before, folder):
            raise ValueError(
                f"the line that begins with {word!r} is another command, but no shell runs the lines: write "
                f"{_in_shell(line, folder, '-ec')}, or indent the line to pass it as arguments"
            )
    _check_script_is_whole(words)
    return words


def check_list(words: Sequence[str]) -> None:
    """Raises ValueError if a command that is written as a list joins several commands, as only a shell can."""
    for place, word in enumerate(words[1:], 1):
        is_value = words[place - 1].startswith("-") or not _TAKE_OPERATORS.isdisjoint(words[:place])
        if word in ("&&", "||") or (word in ("|", ";", "&") and not is_value):
            script = " ".join(one if one in ("&&", "||", "|", ";", "&") else shlex.quote(one) for one in words)
            raise ValueError(
                f"{word!r} is shell syntax, but no shell runs the command: write {_in_shell(script, None)}, or write "
                "the command as one string, with the word in single quotes to pass it as it is"
            )
    _check_script_is_whole(words)


def _check_script_is_whole(words: Sequence[str]) -> None:
    """Raises ValueError for a command such as `sh -c test -e file`, in which the shell ignores the last words."""
    for place, word in enumerate(words[:-1]):
        is_shell = place >= 2 and _POSIX_SHELL.fullmatch(PurePath(words[place - 2]).name)
        if is_shell and re.fullmatch(r"-[a-z]*c", words[place - 1]) and re.fullmatch(r"[\w./][\w./-]*", word):
            instead = shlex.join([*words[:place], shlex.join(words[place:])])
            raise ValueError(f"the shell runs only {word!r}, and ignores the words after it: write {instead}")


def _starts_command(word: str, before: Sequence[str], folder: Path | None) -> bool:
    """Returns whether `word`, which begins a line, names a program and is not an argument of the words `before`."""
    previous = PurePath(before[-1]).name
    is_value = previous.startswith("-") and "=" not in previous and not word.startswith("./") and "/" in word
    if is_value or previous == "--" or _INTERPRETER.fullmatch(previous) or _SHELL.fullmatch(previous):
        return False
    if word == before[0] or _BUILTIN.fullmatch(word) or _INTERPRETER.fullmatch(word):
        return True
    if "/" not in word:
        return (folder is None and bool(re.fullmatch(r"[a-z][\w-]*", word))) or shutil.which(word) is not None
    return word.startswith(("./", "/")) if folder is None else shutil.which(folder / word) is not None


def with_scripts_escaped(words: Sequence[str]) -> tuple[str, ...]:
    """Escapes each `${NAME}` in the `sh -c` scripts among `words`. splitbrain then leaves the variable to the shell.

    Raises ValueError if a word outside a script refers to a node variable such as `${PORT}`.
    """
    scripts = {place for place in range(len(words)) if is_script(words[:place])}
    check_variables(" ".join(word for place, word in enumerate(words) if place not in scripts))
    return tuple(templates.escape(word) if place in scripts else word for place, word in enumerate(words))


def check_variables(text: str) -> None:
    """Raises ValueError if `text` refers to a node variable in shell syntax, such as `${PORT}`.

    Use this check only for text that no shell will expand.
    """
    for name in _VARIABLE.findall(text):
        if name.lower() in templates.VARIABLES:
            raise ValueError(f"${{{name}}} is shell syntax, but no shell expands it: write {{{name.lower()}}}")


def _needs_shell(word: str, before: Sequence[str], folder: Path | None) -> bool:
    """Returns whether `word` contains syntax that only a shell can interpret.

    `word` still has its quotes. `before` holds the preceding words of the command.
    """
    expandable = _QUOTED.sub(lambda quoted: re.sub(_ESCAPED, "-", quoted[0]) if quoted[0][0] == '"' else "-", word)
    if _EXPANSION.search(expandable) and not is_script(before):
        return True
    bare = _QUOTED.sub("_", word)
    if _OPERATOR.search(bare) or bare == "~" or bare.startswith("~/"):
        return True
    if (separated := _SEPARATOR.fullmatch(bare)) and _is_program(separated[1], folder):
        return True
    is_class_path = bool(before) and before[-1] in _CLASS_PATH
    return not is_class_path and _is_glob(bare, folder)


def _is_program(word: str, folder: Path | None) -> bool:
    is_path = word.startswith("./") or (folder is None and word.startswith("/"))
    return is_path or bool(_BUILTIN.fullmatch(word) or shutil.which(word))


def _is_glob(word: str, folder: Path | None) -> bool:
    if word == "*" or not re.search(r"[*?]|\[.+\]", word):
        return False
    return word.startswith(("./", "../", "{data}/", "{folder}/")) or bool(_matches(word, folder))


def _matches(pattern: str, folder: Path | None) -> list[Path]:
    if folder is None:
        return []
    return [folder / name for name in glob.glob(pattern, root_dir=folder)]  # noqa: PTH207  (it may be absolute)


def is_script(before: Sequence[str]) -> bool:
    """Returns whether the next word of a command is source code. `before` holds the preceding words.

    For example, source code follows `sh -c` and `perl -e`.
    """
    names = [PurePath(word).name for word in before if word != "--"]
    if len(names) < 2 or not _SCRIPT_OPTION.fullmatch(names[-1]):
        return False
    program = next((name for name in reversed(names) if not name.startswith("-")), "")
    return any(map(_SHELL.fullmatch, names)) or bool(_INTERPRETER.fullmatch(program))


def _in_shell(line: str, folder: Path | None, option: str = "-c") -> str:
    """Returns the YAML for a command that runs `line` in a shell.

    The names of files in `folder` get the prefix `{folder}/`, because the shell runs in another directory.
    """
    prefix = "{folder}/" if shlex.quote(str(folder)) == str(folder) else "'{folder}'/"

    def located(found: re.Match[str]) -> str:
        word = found[0]
        is_local = word[0] != "/" and word != "*" and any(map(Path.is_file, _matches(word, folder)))
        return prefix + word.removeprefix("./") if is_local else word

    script = re.sub(r"(?<![^\s;|&(`])[\w.*?/\[\]-]+(?![^\s;|&<>)`])", located, line)
    return f"[sh, {option}, {json.dumps(script, ensure_ascii=False)}]"
