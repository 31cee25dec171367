"""Fails a test for what pytest only warns of, or overlooks. Nobody reads the output of a run that passes."""

from __future__ import annotations

import gc
import logging
import sys
import traceback

import pytest

from splitbrain.harness.pytest_plugin._scenario import waiting
from splitbrain.harness.pytest_plugin._scenario.inner import tasks
from splitbrain.harness.pytest_plugin._scenario.sameness.project_code import is_of_project
from splitbrain.harness.pytest_plugin._scenario.unapplied import Unapplied

_WARNINGS = ("PytestUnhandledThreadExceptionWarning", "PytestReturnNotNoneWarning")


class LostChecks:
    """A pytest plugin. `folder` holds the project's code."""

    def __init__(self, unapplied: Unapplied, folder: str) -> None:
        self._unapplied = unapplied
        self._folder = folder
        self._errors: list[BaseException] = []
        self._has_call_passed = False

    def pytest_configure(self, config: pytest.Config) -> None:
        # pytest 8.4.0 lacks the second warning, and fails such a test by itself.
        errors = [f"error::pytest.{name}" for name in _WARNINGS if hasattr(pytest, name)]
        config.getini("filterwarnings")[:0] = errors  # the project's own filters come later, and take precedence

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self) -> None:
        logging.getLogger("asyncio").addFilter(self._note_logged)
        tasks.watch(self._note, _is_failed_check)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_call(self) -> None:
        """Runs after the test function, if that has returned. A fixture may still await the tasks that it holds."""
        __tracebackhide__ = True
        self._unapplied.check()
        self._raise_lost(may_be_awaited=True)
        self._has_call_passed = True

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_teardown(self) -> None:
        __tracebackhide__ = True
        if self._has_call_passed:
            self._raise_lost(may_be_awaited=False)

    def _raise_lost(self, *, may_be_awaited: bool) -> None:
        """Raises the first exception that nobody retrieved. Of tasks that `may_be_awaited`, only checks count."""
        __tracebackhide__ = True
        if asyncio := sys.modules.get("asyncio"):
            gc.collect()
            for future in (one for one in gc.get_objects() if issubclass(type(one), asyncio.Future)):
                error = tasks.unretrieved(future)
                if not may_be_awaited or _is_failed_check(error):
                    self._note(error)
        if self._errors:
            self._errors[0].add_note("This was raised in an asyncio task or callback that nothing awaited.")
            raise self._errors[0]

    def _note(self, error: BaseException | None) -> None:
        """Keeps an exception unless it is a library's own, whose background tasks may well end under a fault."""
        if error is None:
            return
        if any(file == waiting.__file__ or is_of_project(file, self._folder) for file in _files_of(error)):
            self._errors.append(error)

    def _note_logged(self, record: logging.LogRecord) -> bool:
        self._note(record.exc_info[1] if record.exc_info else None)
        return True


def _is_failed_check(error: BaseException | None) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return any(map(_is_failed_check, error.exceptions))
    if isinstance(error, TimeoutError):
        return waiting.__file__ in _files_of(error)
    return isinstance(error, AssertionError | pytest.fail.Exception)


def _files_of(error: BaseException) -> list[str]:
    return [frame.f_code.co_filename for frame, _ in traceback.walk_tb(error.__traceback__)]
