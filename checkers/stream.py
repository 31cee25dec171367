"""The checker of the `stream` workload. It is the checker `log`, with that workload's options."""

from collections.abc import Mapping, Sequence
from typing import ClassVar

from splitbrain.checkers.log import Log


class Stream(Log):
    """Stream processing, as in Kafka: transactions are atomic, and a consumer group processes each record once.

    It is the checker `log` with the option `every_node`.
    """

    name: ClassVar[str] = "stream"
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost",)}
    _compares_sends: ClassVar[bool] = True

    def __init__(self) -> None:
        super().__init__(every_node=True)
