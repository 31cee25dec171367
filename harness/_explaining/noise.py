# mypy: disallow-any-explicit
"""Describes the noise of a run, and the one stall or split that a failure needs."""

from __future__ import annotations

from collections.abc import Mapping

from splitbrain.harness.contracts._abilities.noise import NOISE, SPLITS, STAGGER, STALLS, Place, Series
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import markers

NOISE_IN_WORDS = {
    STALLS: "threads that stall for a moment",
    SPLITS: "TCP data that arrives in pieces",
    STAGGER: "held messages that arrive one by one",
}

_OUTPUTS = {1: "standard output", 2: "standard error"}


def noise_of(history: History) -> Mapping[str, Series]:
    """Returns the stalls and the splits of a run, by the names of their options."""
    return next((marker.value for marker in markers(history, NOISE)), {})


def conditions_of(history: History) -> dict[str, str]:
    """Describes the kinds of noise that have acted in a run, by the names of their options."""
    return {option: NOISE_IN_WORDS[option] for option, series in noise_of(history).items() if series["count"]}


def place_in_words(option: str, place: Place) -> str:
    """Describes a stall or a split, as the cause of a failure."""
    what = _stall(place) if option == STALLS else _split(place)
    return f"{what} (at {place['after_ns'] / 1e9:.3f} s)"


def _stall(place: Place) -> str:
    stall = f"a stall of {place['lasted_ns'] / 1e6:g} ms in a thread of {place['node']},"
    if "instruction" in place:
        where = f"at offset {place['instruction']:#x} of {place['file']}" if place.get("file") else "in generated code"
        return f"{stall} before an atomic instruction, such as that of a lock, {where}"
    if "call" not in place:
        return f"{stall} at its start"
    moment = "at the end of" if place.get("was_woken") else "before"
    data = f" of {_quoted(place['data'])}" if place["data"] else ""
    descriptor = _OUTPUTS.get(place.get("output", 0)) or place.get("file")
    if "peer" in place:
        descriptor = f"a connection with {_peer(place)}"
    return f"{stall} {moment} a `{place['call']}`{data}" + (f" on {descriptor}" if descriptor else "")


def _split(place: Place) -> str:
    route = f"from {_peer(place)} to {place['node']}"
    if not place.get("delivered"):
        data = _quoted(place["data"]) if place["data"] else "a write"
        return f"a delay of {place['lasted_ns'] / 1e6:g} ms, in which TCP joined {data} {route} with any later data"
    between = f", between {_quoted(place['delivered'])} and {_quoted(place['data'])}" if place["data"] else ""
    return f"a split of the TCP data {route}{between}"


def _peer(place: Place) -> str:
    return "a client" if place["peer"] == CLIENTS else place["peer"]


def _quoted(data: str) -> str:
    """Quotes bytes with the escapes of a string literal, because a parser cares about each of them."""
    escaped = "…".join(part.encode("unicode_escape").decode() for part in data.split("…"))
    return "`{}`".format(escaped.replace("`", r"\x60"))
