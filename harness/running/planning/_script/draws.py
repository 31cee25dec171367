"""The field `draw` of an entry, which repeats the random parameters that a fault had in an earlier run.

The seed cannot do that: naming the nodes of a fault changes its options, and with them all its random choices.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any

from splitbrain.harness.contracts._draws.parameters import PRIMARIES, opening
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.running.planning._nemeses.in_turn import TURN

_FROM_OPTIONS = ("targets", "grudge", "when", "number", TURN)
"""The parameters that follow from an entry's options and position, and that `draw` therefore omits."""

_SAMPLES = 2000
"""The number of draws with which a recorded one is compared. It finds a kind of fault that one draw in 200 has."""

_SAMPLES_OF_A_CONSTANT = 30
"""A parameter that has one value in this many draws is taken to be set by an option."""


def of_number(nemesis: Nemesis, random: Random, number: int) -> Mapping[str, Any]:
    """Draws the parameters of a fault as a schedule does."""
    return opening(nemesis, random) if number == 1 else nemesis.draw(random)


def to_record(draw: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in draw.items() if name not in _FROM_OPTIONS}


def repeated(drawn: Mapping[str, Any], recorded: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the recorded parameters, with the choice of nodes from a new draw."""
    return {name: value for name, value in drawn.items() if name in _FROM_OPTIONS} | dict(recorded)


def check(recorded: Mapping[str, Any], nemesis: Nemesis, nodes: Sequence[str]) -> None:
    """Raises `UsageError` unless the nemesis could have drawn the recorded parameters."""
    parameters = dict(recorded)
    leaders = parameters.pop(PRIMARIES, [])
    for node in leaders if isinstance(leaders, list) else [leaders]:
        if node not in nodes:
            raise UsageError(f"there is no node {node!r}: the nodes are {listed(nodes)}")
    alike = _alike(parameters, nemesis)
    if not alike:
        raise UsageError(f"its options cannot produce the draw {parameters!r:.200}: correct or remove `draw`")
    for name, value in parameters.items():
        is_constant = len(alike) == _SAMPLES_OF_A_CONSTANT and all(draw[name] == alike[0][name] for draw in alike)
        if is_constant and value != alike[0][name]:
            raise UsageError(f"its options set {name} to {alike[0][name]}, not to {value}: correct or remove `draw`")


def _alike(parameters: Mapping[str, Any], nemesis: Nemesis) -> list[dict[str, Any]]:
    """Returns some draws that have the same parameters, with equal words and values of the same kinds."""
    random, wanted, alike = Random(0), _outline(parameters), []
    for _ in range(_SAMPLES):
        draw = to_record(nemesis.draw(random))
        if _outline(draw) == wanted:
            alike.append(draw)
        if len(alike) == _SAMPLES_OF_A_CONSTANT:
            break
    return alike


def _outline(draw: Mapping[str, Any]) -> dict[str, Any]:
    return {name: _kind(value) for name, value in draw.items()}


def _kind(value: Any) -> Any:
    if isinstance(value, int | float):
        return float
    if isinstance(value, Mapping):
        return dict
    return list if isinstance(value, list | tuple) else value
