"""Validation of the results in HTTP responses, so that checkers see only reliable values.

A response is unusable if it is truncated, lacks its result, or has one of the wrong type. The last is a wrong answer,
once a valid result has shown that the target file is right, unless it may be an error message or mean that the key is
empty. Otherwise the operation is only indeterminate.

If one kind of operation gets only unusable responses, the target file is probably wrong. The run then ends with an
error, because the run would otherwise pass without reading any value.

A well-formed result is always recorded, even if no client wrote that value.
"""

from __future__ import annotations

import re
from collections import Counter
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts import payloads
from splitbrain.harness.contracts._described_requests import field_of
from splitbrain.harness.contracts.client import WrongAnswer
from splitbrain.harness.contracts.errors import Unsupported
from splitbrain.harness.contracts.operation import Operation
from splitbrain.targets.program import encodings
from splitbrain.targets.program.http import Answer
from splitbrain.targets.program.operations import is_result
from splitbrain.targets.program.result_paths import Absent, result
from splitbrain.targets.request_errors import Broken, Malformed, plain

UNUSABLE_MAX = 5
"""A run ends with an error after this many unusable responses.

Each kind of operation, such as `read`, is counted separately. Counting stops once an operation of that kind has
returned a value.
"""

_WORD = re.compile(r"[^\W\d_]{2}")
_ERROR_TEXT = re.compile(r"[a-z]{2}:?[ _-][a-z]{2}|err|fail|timeout|unavailable|busy|loading|retry", re.IGNORECASE)
"""Matches several words, or one that names an error by itself."""

_ERROR_FIELDS = ("error", "errors", "err")
_SUCCESS_FIELDS = ("ok", "success")
_EMPTY_WORDS = ("nil", "null", "none", "undefined", "empty", "missing")


class HttpResults:
    """Extracts the results of operations from the HTTP responses of one workload.

    All clients of a run share an instance.
    """

    def __init__(self, workload: str) -> None:
        self._workload = workload
        self._integers: set[tuple[Any, int]] = set()
        self._prefixes: set[tuple[Any, int]] = set()
        self._updated: set[Any] = set()
        self._proven: set[str] = set()
        self._blanks: set[tuple[str, str]] = set()
        """The results of the wrong type, by operation, that may be the server's way to say that a key is empty."""
        self._unusable: Counter[str] = Counter()

    def sending(self, op: Operation) -> None:
        """Records the values that `op` is about to send, so that they can be recognized in later responses."""
        for value in op.value if op.f == "cas" else [op.value]:
            self._note(op.key, value)

    def acknowledged(self, op: Operation) -> None:
        """Records that the server has acknowledged an update of the key `op.key`."""
        if op.value is not None:
            self._updated.add(op.key)

    def extract(self, op: Operation, answer: Answer, path: Any, *, optional: bool = False) -> Any:
        """Returns the result at `path` in the response. With `optional`, returns None if the result is absent.

        Raises `Broken` if the response may be truncated, and `Malformed` if the response is otherwise unusable. Raises
        `Unsupported` if the responses show that the target file is wrong, and `WrongAnswer` if the server is.
        """
        try:
            return self.read(op, answer, path)
        except Malformed as problem:
            if optional and isinstance(problem, Absent):
                return None
            if not isinstance(problem, Absent) and self._is_wrong(op, answer, path):
                raise WrongAnswer(f"{problem}; if the server reports an error in this way, add `cases`") from problem
            self._count(op, problem)
            raise

    def read(self, op: Operation, answer: Answer, path: Any) -> Any:
        """Returns the result at `path`. Unlike `extract`, this method does not count unusable responses."""
        if not isinstance(path, str):
            return path
        if not answer.complete and (answer.body is None or answer.unreadable):
            raise _truncated(answer)
        found = self._checked(op, answer, path)
        if type(found) is int and not answer.complete and (op.key, found) in self._prefixes:
            raise _truncated(answer)
        if (
            payloads.in_use()
            and not answer.complete
            and isinstance(found, str)
            and isinstance(payloads.identify(found), str)
        ):
            raise _truncated(answer)
        self._note(op.key, found)
        if found is not None and found != []:
            self._proven.add(op.f)
        return found

    def _checked(self, op: Operation, answer: Answer, path: str) -> Any:
        found = result(answer, path, op.key)
        if op.f not in self._proven and (encoding := self._encoding(op, found)):
            raise Unsupported(
                f"{self._field(op)}: {path} is {found!r:.100}, which is a written value encoded in {encoding}: "
                f"write {path}|{encoding}"
            )
        if not is_result(self._workload, "read" if op.f == "cas" else op.f, found):
            raise Malformed(plain(f"{path} is {found!r:.200}, which cannot be a result of {op.f}"))
        return found

    def _encoding(self, op: Operation, found: Any) -> str | None:
        """Detects whether `found` is the encoded form of a value that was written earlier.

        Returns the encoding, `base64` or `hex`. Returns None if neither encoding matches, or if `found` already equals
        a written value without decoding.
        """
        first = found[0] if isinstance(found, list) and found else found
        if self._workload == "counter" or self._is_known(op.key, first):  # a sum need not have been written
            return None
        for name in ("base64", "hex"):
            with suppress(ValueError):
                if self._is_known(op.key, encodings.decode(first, name)):
                    return name
        return None

    def _is_wrong(self, op: Operation, answer: Answer, path: str) -> bool:
        """Returns whether an unusable response certainly has something else in the place of its result."""
        place = path.partition("|")[0].strip()
        try:
            found = result(answer, place, op.key)
        except Malformed:
            return False
        if _may_mean_empty(found) or _may_be_an_error(answer.body, found, place):
            return False
        undecoded = op.f, plain(repr(found))
        if op.f in ("read", "dequeue") and op.key not in self._updated:
            self._blanks.add(undecoded)
        return answer.complete and op.f in self._proven and undecoded not in self._blanks

    def _count(self, op: Operation, problem: Malformed) -> None:
        may_be_empty = isinstance(problem, Absent) and op.key not in self._updated
        if op.f in self._proven or may_be_empty:
            return
        self._unusable[op.f] += 1
        if self._unusable[op.f] >= UNUSABLE_MAX:
            raise Unsupported(
                f"{self._field(op)}: none of {UNUSABLE_MAX} responses held a result. In the last one, {problem}. Give "
                "the result's path and encoding, such as body.value or body.0.Value|base64. Add "
                "optional: true if the result may be absent (docs/target-file.md)"
            )

    def _note(self, key: Any, value: Any) -> None:
        if type(value) is int:
            self._integers.add((key, value))
            self._prefixes.update((key, int(str(value)[:end])) for end in range(1 + (value < 0), len(str(value))))

    def _is_known(self, key: Any, value: Any) -> bool:
        return type(value) is int and (key, value) in self._integers

    def _field(self, op: Operation) -> str:
        return field_of(self._workload, op.f)


def _may_mean_empty(found: Any) -> bool:
    """A key that was written can be empty again: after a delete or a dequeue, or on a replica that lags."""
    return not found or (isinstance(found, str) and found.strip("()<>").lower() in _EMPTY_WORDS)


def _may_be_an_error(body: Any, found: Any, place: str) -> bool:
    """Some servers send an error message or an error object with the status of a success."""
    if isinstance(body, dict) and (place == "body" or _reports_failure(body)):
        return True
    if isinstance(found, str) and place == "body":
        return bool(_WORD.search(found))
    return bool(_ERROR_TEXT.search(str(found)))


def _reports_failure(body: dict[str, Any]) -> bool:
    fields = {name.lower(): value for name, value in body.items()}
    return any(map(fields.get, _ERROR_FIELDS)) or any(fields.get(name) is False for name in _SUCCESS_FIELDS)


def _truncated(answer: Answer) -> Broken:
    return Broken(f"the response has no Content-Length, and its body may be truncated: {answer.excerpt!r}")
