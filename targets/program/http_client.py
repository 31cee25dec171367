"""The client that sends the HTTP requests described in a target file."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts._described_requests import SentRequest, field_of
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.scalars import json_text
from splitbrain.targets.program import templates
from splitbrain.targets.program.fields import DELETE, Case, Request
from splitbrain.targets.program.http import Answer, Requests
from splitbrain.targets.program.http_results import HttpResults
from splitbrain.targets.program.operations import completed, has_result
from splitbrain.targets.program.result_paths import Absent, reject_html, text_at
from splitbrain.targets.program.result_paths import result as result
from splitbrain.targets.request_errors import Malformed, Unanswered, failure

_ABSENT = (404, 410)
_TRY_LATER = (408, 425, 429)

_BODY_CHARS_MAX = 200
_NUMBER_HINT = '"{value}" sends a number, despite its quotes; "{value|json}" sends a string'


class HttpClient:
    """An HTTP client with one connection to one node. `requests` maps each operation name to the request to send."""

    def __init__(
        self, workload: str, requests: Mapping[str, Request], connection: Requests, results: HttpResults | None = None
    ) -> None:
        self._workload = workload
        self._requests = requests
        self._connection = connection
        self._results = results or HttpResults(workload)

    async def open(self) -> None:
        await self._connection.open()

    async def close(self) -> None:
        self._connection.drop()

    async def invoke(self, op: Operation) -> Operation:
        """Sends the operation's request and returns the completed operation.

        Raises `Failed` if the server refused the request, or if the operation cannot have had an effect. Raises
        `Indeterminate` for any other error. Raises `Unsupported` if the server's responses do not match the target
        file.
        """
        request, values = self._requests[_name_of(op)], values_of(op)
        harmless = request.method == "GET" and op.f == "read"
        headers = {name: templates.fill_request(text, values) for name, text in request.headers.items()}
        path, body = templates.fill_request(request.path, values), templates.fill_json(request.body, values)
        self._results.sending(op)
        try:
            answer = await self._connection.ask(request.method, path, body, headers)
            case = next((case for case in request.cases if _applies(case, answer, op.key)), None)
            if case is None and answer.status in request.done:
                if request.succeeded is not None and not _is_true(answer, request.succeeded, op.key):
                    raise self._refusal(op, answer, "body")
                return self._done(op, request, answer, request.done[answer.status])
            if case and case.outcome == "done":
                return self._done(op, request, answer, case.result)
        except Unanswered as problem:
            raise failure(problem, "http", lambda refusal: False, harmless=harmless) from problem
        if case and case.outcome == "refused":
            is_about_the_key = answer.status < 500 and answer.status not in _TRY_LATER
            raise self._refusal(op, answer, case.result, trusts_constant=is_about_the_key)
        if case is None and answer.status in request.refused:
            raise self._refusal(op, answer, request.refused[answer.status], trusts_constant=answer.status in _ABSENT)
        error = {"type": "http", "status": answer.status, "text": answer.excerpt}
        raise Failed(error) if harmless else Indeterminate(error)

    def _done(self, op: Operation, request: Request, answer: Answer, path: Any) -> Operation:
        if has_result(self._workload, op.f):
            return completed(self._workload, op, self._results.extract(op, answer, path, optional=request.optional))
        if isinstance(path, str) and answer.status < 300:
            reject_html(answer)
        self._results.acknowledged(op)
        return completed(self._workload, op, None)

    def _refusal(self, op: Operation, answer: Answer, path: Any, *, trusts_constant: bool = False) -> Failed:
        """Returns the `Failed` error for a refused request.

        If the response has a valid value at `path`, the error reports it as the key's current value. Checkers treat
        that value as the result of a read. A constant in place of the path is not read from the response, so it counts
        only if `trusts_constant` is true. In `503: null`, the null only says that there is nothing to extract.
        """
        error = {"type": "refused", "status": answer.status}
        if path != "body" and (isinstance(path, str) or trusts_constant):
            with suppress(Unanswered):
                return Failed({**error, "current": self._results.read(op, answer, path)})
        return Failed({**error, "text": answer.excerpt})


def _name_of(op: Operation) -> str:
    return DELETE if op.f == "write" and op.value is None else op.f


def _sent_request(workload: str, requests: Mapping[str, Request], op: Operation) -> SentRequest:
    """Describes the request for an operation. Its headers are left out, because they may hold a login."""
    request, values = requests[_name_of(op)], values_of(op)
    text = f"{request.method} {templates.fill_request(request.path, values)}"
    if (body := templates.fill_json(request.body, values)) is not None:
        text += f" with the body {(body if isinstance(body, str) else json_text(body))[:_BODY_CHARS_MAX]}"
    has_number = any(place and field == "{value}" for place, field in templates.strings_in(request.body))
    return SentRequest(field_of(workload, _name_of(op)), text, _NUMBER_HINT if has_number else "")


def values_of(op: Operation) -> dict[str, Any]:
    """Returns the value of each placeholder for an operation.

    Every operation has `key` and `value`. If the value is a mapping, each of its fields is also a placeholder. A
    compare-and-set also has `from` and `to`.
    """
    parts = {str(name): part for name, part in op.value.items()} if isinstance(op.value, Mapping) else {}
    if op.f == "cas":
        parts = dict(zip(("from", "to"), op.value, strict=True))
    return {**parts, "key": op.key, "value": op.value}


def _applies(case: Case, answer: Answer, key: Any) -> bool:
    """Returns whether the response meets all conditions of `case`."""
    text = text_at(answer, case.path, key)
    return (
        case.status in (None, answer.status)
        and text is not None
        and case.equals in (None, text)
        and (case.contains or "") in text
        and re.search(case.matches or "", text) is not None
    )


def _is_true(answer: Answer, path: str, key: Any) -> bool:
    """Returns whether the Boolean field at `path` in the response is true. Raises `Malformed` for any other type.

    An absent field counts as false, because the JSON form of Protocol Buffers omits false values.
    """
    try:
        flag = result(answer, path, key)
    except Absent:
        return False
    if not isinstance(flag, bool):
        raise Malformed(f"{path} is neither true nor false: {answer.excerpt!r}")
    return flag
