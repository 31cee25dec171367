"""Decorators that keep the former names of arguments and attributes working.

`splitbrain._compat.imports` does the same for modules, functions and classes.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from operator import attrgetter
from typing import Any, ParamSpec, Protocol, TypeVar

P = ParamSpec("P")
R = TypeVar("R")
C = TypeVar("C", bound=type)


def renamed_arguments(**now: str) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Makes a function accept former keyword names, given as `@renamed_arguments(old="new")`."""

    def decorate(function: Callable[P, R]) -> Callable[P, R]:
        @wraps(function)
        def call(*args: P.args, **kwargs: P.kwargs) -> R:
            if now.keys() & kwargs.keys():
                given: dict[str, Any] = {now.get(name, name): value for name, value in kwargs.items()}
                return function(*args, **given)
            return function(*args, **kwargs)

        call.renamed = frozenset(now)  # type: ignore[attr-defined]
        return call

    return decorate


def renamed_attributes(**now: str) -> Callable[[C], C]:
    """Makes a class accept the former names of its attributes, methods and constructor keywords.

    Write `@renamed_attributes(old="new")` above `@dataclass`.
    """

    def decorate(cls: C) -> C:
        for old, new in now.items():
            setattr(cls, old, property(attrgetter(new), doc=f"The former name of `{new}`."))
        if "__init__" in vars(cls) and Protocol not in cls.__bases__:
            cls.__init__ = renamed_arguments(**now)(cls.__init__)  # type: ignore[misc]
        return cls

    return decorate
