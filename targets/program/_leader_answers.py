"""Finds the nodes that the answers to a target file's `leader` request name."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from urllib.parse import urlsplit

_DENIALS = ("", "false", "0")
"""The answers of a node that is not the leader, or knows none."""


def named_nodes(answers: Collection[str], names: Mapping[str, Collection[str]]) -> list[str]:
    """Returns the nodes that an answer names, alone, with a port, or in a URL. `names` includes their addresses."""
    exact = [node for node, own in names.items() if any(answer in own for answer in answers)]
    hosts = set(map(_host, answers))
    return exact or [node for node, own in names.items() if any(name.lower() in hosts for name in own)]


def quotable(answers: Collection[str]) -> str:
    """Returns one of the answers that were meant to name a leader, or "" if there is none."""
    return min((answer for answer in answers if answer not in _DENIALS), default="")


def _host(answer: str) -> str | None:
    try:
        return urlsplit(answer if "://" in answer else f"//{answer}").hostname
    except ValueError:
        return None
