"""Every option of every bundled nemesis either changes a fault, or is refused. Nothing here lists the options.

They come from the signatures, and their values from the docstrings and the default choices. Each is tried alone, and
beside each value of each other option.
"""

import json
import re
from collections.abc import Iterator
from functools import cache
from itertools import chain
from typing import Any, get_args

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import options_of
from splitbrain.harness.contracts.nemesis import Source
from splitbrain.nemeses.dependency import Dependency
from tests.nemeses import recording_cluster

FAMILIES = [
    name for name in plugins.names("nemeses") if plugins.load("nemeses", name).__module__.startswith("splitbrain.")
]

_KIND = {"caller": "n1", "callee": "n2", "request": "COMMIT"}
_SAMPLES = (True, "300ms", 0.7, 7, "2mbit", "KILL", "n1", "compact", ["n1"], _KIND, [_KIND | {"hits": {}}], 2)
"""Values to try beside those of the docstrings. An option that accepts none of either needs an example there."""

_SEEDS = 16
"""Enough faults for each of the default behaviours to be drawn."""

_SEEDS_IF_REFUSED = 2
"""Equal faults never end a comparison early. Few suffice, because each behaviour is also tried by itself."""


class Trial:
    """Compares the faults of a nemesis under different options."""

    def __init__(self, factory: Any) -> None:
        self._factory = factory
        self._effects = cache(self._inject)
        self._values = {option.name: self._values_of(option.name) for option in options_of(factory)}

    def mistakes(self) -> Iterator[str]:
        for option in self._values:
            if not self._values[option]:
                yield f"no valid value of `{option}` is known"
            for others in self._contexts(option):
                variants = self._variants(option, others)
                for source in get_args(Source):
                    if mistake := self._mistake(option, variants, others, source):
                        yield f"`{option}` {mistake} beside {others} in a {source}"

    def _mistake(self, option: str, variants: list[dict[str, Any]], others: dict[str, Any], source: str) -> str:
        refused = [options for options in variants if self._is_refused(option, options, source)]
        accepted = [options for options in variants if options not in refused]
        if self._any_differs(refused[:1], others, source, _SEEDS_IF_REFUSED):
            return "is refused although it has an effect"
        if not accepted or self._any_differs(accepted, others, source, _SEEDS) or self._has_one_choice(option):
            return ""
        return "is accepted without an effect"

    def _has_one_choice(self, option: str) -> bool:
        """Returns whether an option can only spell out its default, as the only behaviour of a nemesis does."""
        [value, *more] = self._values[option]
        return not more and getattr(self._made({}), option, None) == (value,)

    def _is_refused(self, option: str, options: dict[str, Any], source: str) -> bool:
        nemesis = self._made(options)
        return hasattr(nemesis, "unused_options") and option in nemesis.unused_options(source)

    def _any_differs(self, variants: list[dict[str, Any]], others: dict[str, Any], source: str, seeds: int) -> bool:
        without, *texts = (json.dumps(options, sort_keys=True) for options in (others, *variants))
        return any(
            self._effects(text, source, seed) != self._effects(without, source, seed)
            for seed in range(seeds)
            for text in texts
        )

    def _inject(self, options: str, source: str, seed: int) -> list[Any]:
        return recording_cluster.effects(self._made(json.loads(options)), source, seed)

    def _contexts(self, option: str) -> list[dict[str, Any]]:
        singles = [{name: value} for name, values in self._values.items() if name != option for value in values]
        return [{}, *filter(self._made, singles)]

    def _variants(self, option: str, others: dict[str, Any]) -> list[dict[str, Any]]:
        return list(filter(self._made, (others | {option: value} for value in self._values[option])))

    def _values_of(self, option: str) -> list[Any]:
        """Returns the option's examples, and two samples. It may accept them only beside another option."""
        examples = self._examples(option)
        partners = [{other.name: word} for other in options_of(self._factory) for word in self._examples(other.name)]
        for others in [{}, *partners]:
            valid = [value for value in examples if self._made(others | {option: value})]
            samples = [value for value in _SAMPLES if self._made(others | {option: value})]
            if valid or samples:
                return valid + samples[: 1 if valid else 2]
        return []

    def _examples(self, option: str) -> list[str]:
        classes = self._factory.__mro__[:-1]
        declarations = [declared for base in classes for declared in options_of(base) if declared.name == option]
        quoted = re.findall(r"`([^`]+)`", " ".join(declared.meaning for declared in declarations))
        defaults = (declared.default for declared in declarations if isinstance(declared.default, tuple))
        return list(dict.fromkeys([*quoted, *chain.from_iterable(defaults)]))

    def _made(self, options: dict[str, Any]) -> Any:
        """Returns the nemesis, or None if the options are invalid."""
        try:
            return recording_cluster.prepared(self._factory(**options))
        except UsageError, TypeError:
            return None


@pytest.mark.system
@pytest.mark.parametrize("family", FAMILIES)
def test_an_option_is_refused_exactly_if_it_has_no_effect(family: str) -> None:
    assert list(Trial(plugins.load("nemeses", family)).mistakes()) == []


def test_a_new_option_that_nothing_reads_is_noticed() -> None:
    class Toxic(Dependency):
        def __init__(self, *, toxicity: float = 1) -> None:
            super().__init__()

    assert "`toxicity` is accepted without an effect beside {} in a test" in Trial(Toxic).mistakes()
