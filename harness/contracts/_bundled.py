"""Tells the bundled plugins, whose abilities are known, from those of third parties."""

from __future__ import annotations

from functools import partial


def is_bundled(factory: object) -> bool:
    """Returns whether splitbrain defines a class or a function. A third party's subclass is not bundled."""
    defined = factory.func if isinstance(factory, partial) else factory
    return str(getattr(defined, "__module__", "")).startswith("splitbrain.")
