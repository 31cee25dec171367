"""Lets a command read a compose file without an engine or a registry. An image that is not cached gets a stand-in."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from splitbrain.harness.images.image import Account, Defaults, Healthcheck, Image
from splitbrain.harness.images.stack import Stack

STAND_IN = f"sha256:{'0' * 64}"
"""The ID of every image that is not at hand."""

_absent: ContextVar[list[str] | None] = ContextVar("absent images", default=None)


class _StandIn(Image):
    """An image without files. It has a command, a health check and every user, so that their absence is no mistake."""

    __slots__ = ()

    def defaults(self) -> Defaults:
        return Defaults.model_construct(cmd=["true"], healthcheck=Healthcheck.model_construct(test=["CMD", "true"]))

    @property
    def files(self) -> Stack:
        return Stack(())

    def account(self, user: str, more_groups: tuple[str, ...] = ()) -> Account:
        return Account(uid=0, gid=0, groups=(), home="/")


@contextmanager
def without_fetching() -> Iterator[list[str]]:
    """Keeps `sources` from building and downloading. Yields a list that collects the reason for each stand-in."""
    absent: list[str] = []
    token = _absent.set(absent)
    try:
        yield absent
    finally:
        _absent.reset(token)


def is_active() -> bool:
    return _absent.get() is not None


def stand_in(reason: str) -> str:
    """Notes why an image is not at hand, and returns the ID of its stand-in."""
    absent = _absent.get()
    assert absent is not None, "only within `without_fetching`"
    if reason not in absent:
        absent.append(reason)
    return STAND_IN


def image_with(id: str) -> Image:
    return _StandIn(id) if id == STAND_IN else Image(id)
