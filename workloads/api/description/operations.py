"""The operations of a description, in one form for Swagger 2.0 and OpenAPI 3."""

import hashlib
import json
import re
from dataclasses import dataclass
from functools import cached_property
from typing import Any
from urllib.parse import quote

from splitbrain.harness.basics.errors import PlanError
from splitbrain.workloads.api.description.references import FILES
from splitbrain.workloads.api.description.schemas import Resolver, Schema, mapping, sequence
from splitbrain.workloads.api.messages import JSON

PARAMETER = re.compile(r"\{([^{}/]+)\}")

_WRITES = ("POST", "PUT", "PATCH", "DELETE")
_JSON_TYPE = re.compile(r"application/(?!json-patch)([\w.-]+\+)?json")
_RESERVED_HEADERS = ("accept", "authorization", "content-type", "content-length", "host", "transfer-encoding")
"""The client or the user sets these, whatever the description says."""
_MEANING = ("paths", "components", "definitions", "parameters", "responses", FILES)
"""The fields that the digest covers. Others, such as the host and the version, change without changing the API."""


@dataclass(frozen=True)
class Parameter:
    schema: Schema
    required: bool


@dataclass(frozen=True)
class Operation:
    method: str
    path: str
    body: Schema | None
    """The schema of the request's body, if it may be JSON."""
    media_type: str
    result: Schema
    """The schema of a successful response."""
    query: dict[str, Parameter]
    path_parameters: dict[str, Parameter]
    headers: dict[str, Parameter]
    """By their names in lower case."""
    base: str
    """The prefix of the path."""


class Description:
    """A description. `document` is a JSON value whose references are all local. Raises `PlanError`."""

    def __init__(self, document: Any, source: str) -> None:
        _check(document, source)
        self.document: dict[str, Any] = document
        self._resolver = Resolver(document)
        self.paths: dict[str, dict[str, Operation]] = {
            path: self._operations(path, self._resolver.followed(item))
            for path, item in document["paths"].items()
            if path.startswith("/")
        }
        """The operations by path and method."""
        if not any(self.paths.values()):
            raise PlanError("the description has no operations in `paths`", file=source)

    @property
    def writing_operations(self) -> int:
        return sum(method in _WRITES for operations in self.paths.values() for method in operations)

    @cached_property
    def base(self) -> str:
        """The prefix of the paths that have no `servers` of their own."""
        if "swagger" in self.document:
            return prefix(str(self.document.get("basePath") or ""))
        return _base_of(self.document.get("servers"))

    @cached_property
    def digest(self) -> str:
        """A hash that is the same for every spelling and order of the same description."""
        meaning = [self.base, *(_ordered(self.document.get(field)) for field in _MEANING)]
        return hashlib.sha256(json.dumps(meaning, sort_keys=True).encode()).hexdigest()[:16]

    def _operations(self, path: str, item: dict[str, Any]) -> dict[str, Operation]:
        return {
            method: self._operation(method, path, self._resolver.followed(item[method.lower()]), item)
            for method in ("GET", *_WRITES)
            if isinstance(item.get(method.lower()), dict)
        }

    def _operation(self, method: str, path: str, operation: dict[str, Any], item: dict[str, Any]) -> Operation:
        declared = [*sequence(item.get("parameters")), *sequence(operation.get("parameters"))]
        parameters = [self._resolver.followed(parameter) for parameter in declared]
        contents = mapping(self._resolver.followed(operation.get("requestBody")).get("content"))
        for parameter in parameters:
            if parameter.get("in") == "body":
                consumes = sequence(operation.get("consumes") or self.document.get("consumes")) or [JSON]
                contents = dict.fromkeys(map(str, consumes), parameter)
        media_type, body = self._json_in(contents)
        query, in_path, headers = (self._parameters(parameters, where) for where in ("query", "path", "header"))
        headers = {name.lower(): header for name, header in headers.items() if name.lower() not in _RESERVED_HEADERS}
        servers = sequence(operation.get("servers")) or sequence(item.get("servers"))
        base = _base_of(servers) if servers else self.base
        return Operation(method, path, body, media_type, self._result(operation), query, in_path, headers, base)

    def _parameters(self, parameters: list[dict[str, Any]], where: str) -> dict[str, Parameter]:
        """An object in a query stands for its properties."""
        found = {}
        for parameter in (parameter for parameter in parameters if parameter.get("in") == where):
            name, is_required = str(parameter.get("name")), parameter.get("required") is True
            schema = Schema(self._resolver, parameter.get("schema"), parameter)
            if where != "query" or schema.type != "object":
                found[name] = Parameter(schema, is_required)
                continue
            for inner, part in schema.properties.items():
                spelled = f"{name}[{inner}]" if parameter.get("style") == "deepObject" else inner
                found[spelled] = Parameter(part, is_required and inner in schema.required)
        return found

    def _json_in(self, contents: dict[str, Any]) -> tuple[str, Schema | None]:
        """Returns the media type and the schema of the JSON form of a body. Plain JSON is preferred."""
        plain = {name.partition(";")[0].strip().replace("*/*", JSON): content for name, content in contents.items()}
        for media_type in sorted(plain, key=lambda name: name != JSON):
            if _JSON_TYPE.fullmatch(media_type):
                return media_type, Schema(self._resolver, self._resolver.followed(plain[media_type]).get("schema"))
        return JSON, None

    def _result(self, operation: dict[str, Any]) -> Schema:
        responses = mapping(operation.get("responses"))
        success = min((status for status in responses if status.startswith("2")), default="default")
        response = self._resolver.followed(responses.get(success))
        _, schema = self._json_in(mapping(response.get("content")))
        return schema or Schema(self._resolver, response.get("schema"))


def _base_of(servers: Any) -> str:
    """Returns the path of the first server. Its host is ignored."""
    server = mapping(next(iter(sequence(servers)), None))
    variables = mapping(server.get("variables"))
    url = PARAMETER.sub(
        lambda name: str(mapping(variables.get(name[1])).get("default", "")), str(server.get("url", ""))
    )
    return prefix(re.sub(r"^([^/]*//[^/]*|[^/]*[.:][^/]*)", "", url))


def prefix(path: str) -> str:
    """Returns a prefix of paths with one slash before each segment, and none at the end."""
    return "".join(f"/{quote(segment, safe='%:@')}" for segment in path.split("/") if segment.strip("."))


def _check(document: Any, source: str) -> None:
    fields = mapping(document)
    version = fields.get("openapi", fields.get("swagger", fields.get("swaggerVersion")))
    if version is None:
        read = f"the fields {', '.join(list(fields)[:5])}" if fields else repr(document or "")
        message = f"is not an OpenAPI description: expected the field `openapi` or `swagger`, read {read:.100}"
        raise PlanError(message, file=source)
    if not re.match(r"[23](\.|$)", str(version)):
        raise PlanError(f"expected Swagger 2.0 or OpenAPI 3, read the version {version!r:.40}", file=source)
    if not isinstance(fields.get("paths"), dict):
        raise PlanError(f"expected a mapping in `paths`, read {fields.get('paths')!r:.40}", file=source)


def _ordered(value: Any) -> Any:
    """Sorts lists of names, which some servers generate from sets."""
    if isinstance(value, dict):
        return {key: _ordered(part) for key, part in value.items()}
    if not isinstance(value, list):
        return value
    return sorted(value) if all(isinstance(part, str) for part in value) else [_ordered(part) for part in value]
