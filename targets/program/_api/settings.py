"""The fields of the setting `api`, and their validation."""

# ruff: noqa: RUF012  (pydantic copies mutable defaults)

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Annotated, Any

from pydantic import AfterValidator, BeforeValidator, ValidationInfo

from splitbrain.checkers._api import anomalies
from splitbrain.harness.contracts._spelling import spelled
from splitbrain.harness.contracts._validation import as_list
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.targets.program.field_types import AS_TYPED, Names, Strict, Text, check_placeholders
from splitbrain.targets.program.variables import substituted

WORKLOAD = "api"

TOKEN = "token"
"""The placeholder of a header for the token that a setup step supplies."""

EVERYWHERE = "*"

LOCAL_HOST = "localhost"
HOST_REFUSALS = (400, 403, 421)
"""The statuses with which a server may refuse a `Host` header. By default, Django accepts only local names."""

_PATH = re.compile(r"/(?!/)[!-~]*")
_HEADER = re.compile(r"[\w!#$%&'*+.^`|~-]+: [^\r\n\0]*", re.ASCII)


def _location(text: str) -> str:
    if "://" in text or not text or (text.startswith("/") and not _PATH.fullmatch(text)):
        raise ValueError(
            f"expected a path on the service, such as /openapi.json, or a file, such as ./openapi.yaml, got {text!r}; "
            "requests go only to the nodes of the cluster"
        )
    return text


def _base(text: str) -> str:
    if text and not _PATH.fullmatch(text):
        raise ValueError(f"expected a path without a host, such as /api/v1, got {text!r}")
    return text


def _headers(headers: dict[str, str], info: ValidationInfo) -> dict[str, str]:
    for name, value in headers.items():
        if not _HEADER.fullmatch(f"{name}: {value}"):
            raise ValueError(f"expected a name without spaces and a value on one line for the header {name!r}")
    if not (info.context and info.context.get(AS_TYPED)):
        return headers
    check_placeholders(headers, [TOKEN])
    return {name: substituted(value) for name, value in headers.items()}


def _allowance(raw: object) -> object:
    """Expands the name of an anomaly, which accepts it in every resource."""
    return {raw: EVERYWHERE} if isinstance(raw, str) else raw


def _anomalies(allowance: dict[str, list[str]]) -> dict[str, list[str]]:
    allowance = {spelled(name, anomalies.ALL): resources for name, resources in allowance.items()}
    for name in allowance:
        if name not in anomalies.ALL:
            raise ValueError(no_such("anomaly", name, anomalies.ALL))
    return allowance


Allowance = Annotated[dict[str, Names], BeforeValidator(_allowance), AfterValidator(_anomalies)]


class ApiFields(Strict):
    """The setting `api`.

    `openapi` is a path on the service if it begins with a slash, and otherwise a file. `file` names the learned file,
    and `learned` holds its contents in a plan.
    """

    openapi: Annotated[str, AfterValidator(_location)]
    base: Annotated[str, AfterValidator(_base)] | None = None
    headers: Annotated[dict[str, Text], AfterValidator(_headers)] = {}
    examples: dict[str, dict[str, Any]] = {}
    skip: Names = []
    allow: Annotated[list[Allowance], BeforeValidator(as_list)] = []
    fresh_reads: bool = False
    file: str | None = None
    learned: dict[str, Any] | None = None

    @property
    def is_served(self) -> bool:
        return self.openapi.startswith("/")

    @property
    def needs_token(self) -> bool:
        return any(f"{{{TOKEN}}}" in value for value in self.headers.values())


def shorthand(raw: object) -> Any:
    """Expands `api: /openapi.json`."""
    return raw if raw is None or isinstance(raw, Mapping | ApiFields) else {"openapi": raw}
