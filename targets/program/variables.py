"""References from a target file to splitbrain's own environment variables: `${NAME}` and `${NAME:-default}`.

A reference normally stays in the plan and is resolved for each run, because the value may be a secret
(`harness.running.planning.confidential`). A default, or a value that is too short to be treated as a secret, is
substituted when the file is read. It thus becomes part of the plan.
"""

from __future__ import annotations

import os
import re

from splitbrain.harness.running.planning.literal_secrets import CHARS_MIN, withheld
from splitbrain.targets.program.templates import VARIABLES

_REFERENCE = re.compile(r"\$\{([A-Za-z_]\w*)(?::-([^{}]*))?\}", re.ASCII)


def substituted(text: str, *, defaults: bool = True) -> str:
    """Replaces `${NAME}` references with their values, but only with short values and defaults.

    All other references stay in `text`.

    If `defaults` is false, a reference with a default is left for the program that reads the text.
    """

    def replacement(found: re.Match[str]) -> str:
        (name, default), value = found.groups(), os.environ.get(found[1])
        if name.lower() in VARIABLES or (default is not None and not defaults):
            return found[0]
        if default is not None and not value:
            return default
        is_plain = value is not None and len(value) < CHARS_MIN and not _is_secret_name(name)
        return str(value) if is_plain else f"${{{name}}}"

    return _REFERENCE.sub(replacement, text)


def _is_secret_name(name: str) -> bool:
    """Returns whether a variable's name suggests a secret, as `DB_PASSWORD` does."""
    example = {name: "x" * CHARS_MIN}
    return bool(withheld(example, [], example) != example)
