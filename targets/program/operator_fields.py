"""The fields with which a target file describes operator commands and membership changes."""

from __future__ import annotations

import re
from typing import Annotated, Self

from pydantic import AfterValidator, BeforeValidator, model_validator

from splitbrain.harness.contracts._validation import with_command
from splitbrain.targets.program import command_line
from splitbrain.targets.program.field_types import NODE, NodeWords, Strict, Words, check_placeholders
from splitbrain.targets.program.node_fields import RoleName

LEADERSHIP = ("primaries", "followers")
"""The values of an operator command's `node` that depend on the current leader."""

_REQUEST = re.compile(r"[A-Z]+ /\S*")


class OperatorEntry(Strict):
    """An entry of `operator`: a command that runs on a node, or an HTTP request that is sent to a node.

    `node` is a role, a node, `primaries` or `followers`. By default, any node that serves clients is used.
    """

    command: NodeWords | None = None
    request: str | None = None
    node: str | None = None

    @model_validator(mode="after")
    def _one_kind(self) -> Self:
        if (self.command is None) == (self.request is None):
            raise ValueError("set exactly one of command and request")
        if self.request is not None and not _REQUEST.fullmatch(self.request):
            raise ValueError(f"request: write a method and a path, such as POST /compact, not {self.request!r}")
        return self


def _member_words(words: tuple[str, ...]) -> tuple[str, ...]:
    check_placeholders(words, (*NODE, "member", "member_address"))
    return command_line.with_scripts_escaped(words)


OperatorEntries = dict[RoleName, Annotated[OperatorEntry, BeforeValidator(with_command)]]
_MemberWords = Annotated[Words, AfterValidator(_member_words)]


class MembershipFields(Strict):
    """The `membership` field: the commands that list, remove and add members.

    `members` prints the name, host name or address of each member. In `leave` and `join`, `{member}` and
    `{member_address}` stand for the node that leaves or joins. The commands run on `node`, or else on another node of
    the same role, preferably the leader. With `fresh`, a node is stopped and wiped before `join`, and started after it.
    """

    members: NodeWords
    leave: _MemberWords
    join: _MemberWords
    node: str | None = None
    fresh: bool = False
