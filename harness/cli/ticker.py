"""A progress line on standard error.

On a terminal, the line is updated in place and erased at the end. In a log, the line is printed periodically.
"""

from __future__ import annotations

import sys
import threading
from abc import ABC, abstractmethod
from functools import cached_property
from types import TracebackType
from typing import TYPE_CHECKING, Self

from splitbrain.harness.cli.output import echo
from splitbrain.harness.contracts.foreign_text import printable

if TYPE_CHECKING:
    from rich.console import Console
    from rich.live import Live

REFRESH_PER_S = 4
PLAIN_EVERY_S = 10.0


class Ticker(ABC):
    """A context manager that shows the text from `line()` while the `with` block runs.

    On a terminal, text printed through `console` appears above the progress line.
    """

    plain = True
    """Whether to print the progress line periodically when standard error is not a terminal."""

    def __init__(self) -> None:
        self._over = threading.Event()
        self._printing: threading.Thread | None = None
        self._live: Live | None = None

    @cached_property
    def console(self) -> Console:
        from splitbrain.harness.cli._wrapping import ProseConsole

        return ProseConsole(stderr=True, markup=False)

    @abstractmethod
    def line(self) -> str:
        """Returns the current text of the progress line. A background thread calls this method."""

    def __enter__(self) -> Self:
        if sys.stderr.isatty():
            from rich.live import Live
            from rich.text import Text

            self._live = Live(
                console=self.console,
                get_renderable=lambda: Text(printable(self.line()), no_wrap=True, overflow="ellipsis"),
                refresh_per_second=REFRESH_PER_S,
                transient=True,
            )
            self._live.start()
        elif self.plain:
            self._printing = threading.Thread(target=self._print_periodically, daemon=True)
            self._printing.start()
        return self

    def __exit__(
        self, _type: type[BaseException] | None, _value: BaseException | None, _tb: TracebackType | None
    ) -> None:
        self._over.set()
        if self._live:
            self._live.stop()
        if self._printing:
            self._printing.join()

    def _print_periodically(self) -> None:
        while not self._over.wait(PLAIN_EVERY_S):
            echo(self.line(), err=True)
