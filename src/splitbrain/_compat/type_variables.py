"""Type variables of earlier releases, whose functions and classes now declare type parameters."""

from __future__ import annotations

from collections.abc import Hashable
from typing import TypeVar

from splitbrain.harness.judging.judge import Judged
from splitbrain.harness.judging.messages import MessageRecorder

T = TypeVar("T")
J = TypeVar("J", bound=Judged)
K = TypeVar("K", bound=Hashable)
Recorder = TypeVar("Recorder", bound=MessageRecorder)
