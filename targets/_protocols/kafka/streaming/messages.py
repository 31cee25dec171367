"""Encodes Kafka's messages in any version, with the schemas that `kio` generates from Kafka's own definitions."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Mapping
from functools import cache
from io import BytesIO
from typing import Any, NamedTuple, get_args

from kio.index import load_request_schema, load_response_schema
from kio.serial import entity_reader, entity_writer
from kio.serial.errors import SerialError


class Api(NamedTuple):
    """A kind of request, and the versions whose fields and rules the client knows."""

    name: str
    key: int
    oldest: int
    newest: int


PRODUCE = Api("Produce", 0, 3, 12)
FETCH = Api("Fetch", 1, 4, 12)
METADATA = Api("Metadata", 3, 4, 12)
OFFSET_FETCH = Api("OffsetFetch", 9, 7, 7)
FIND_COORDINATOR = Api("FindCoordinator", 10, 1, 3)
JOIN_GROUP = Api("JoinGroup", 11, 2, 9)
HEARTBEAT = Api("Heartbeat", 12, 0, 4)
LEAVE_GROUP = Api("LeaveGroup", 13, 0, 5)
SYNC_GROUP = Api("SyncGroup", 14, 0, 5)
API_VERSIONS = Api("ApiVersions", 18, 3, 4)
INIT_PRODUCER_ID = Api("InitProducerId", 22, 0, 5)
ADD_PARTITIONS = Api("AddPartitionsToTxn", 24, 0, 3)
ADD_OFFSETS = Api("AddOffsetsToTxn", 25, 0, 4)
END_TXN = Api("EndTxn", 26, 0, 5)
TXN_OFFSET_COMMIT = Api("TxnOffsetCommit", 28, 3, 5)
DESCRIBE_CONFIGS = Api("DescribeConfigs", 32, 1, 4)
UPDATE_FEATURES = Api("UpdateFeatures", 57, 1, 2)

_request_schema, _response_schema = cache(load_request_schema), cache(load_response_schema)
"""`kio` goes through the import system for each lookup."""


def request(api: Api, version: int, fields: Mapping[str, Any]) -> bytes:
    """Encodes a request with its length and header. The correlation ID is always 0.

    Raises RuntimeError for a field that no version has. Kafka renames fields, and would get the default instead.
    """
    if unknown := set(_names_in(fields)) - _names_of_all_versions(api):
        names = ", ".join(sorted(unknown))
        raise RuntimeError(f"the installed release of kio has no field {names} in Kafka's request {api.name}")
    header = {"request_api_key": api.key, "request_api_version": version, "correlation_id": 0}
    return framed(_request_schema(api.key, version), {**header, "client_id": "splitbrain"}, fields)


def response(api: Api, version: int, data: bytes) -> Any:
    """Decodes a response without its length. Raises ValueError."""
    return unframed(_response_schema(api.key, version), data)


def framed(schema: Any, header: Mapping[str, Any], fields: Mapping[str, Any]) -> bytes:
    """Encodes a message. Structures are given as mappings, whose fields are ignored if the version lacks them."""
    buffer = BytesIO()
    for part, values in ((schema.__header_schema__, header), (schema, fields)):
        entity_writer(part)(buffer, _entity(part, values))
    return buffer.tell().to_bytes(4) + buffer.getvalue()


def unframed(schema: Any, data: bytes) -> Any:
    try:
        _header, size = entity_reader(schema.__header_schema__)(data, 0)
        return entity_reader(schema)(data, size)[0]
    except (SerialError, TypeError, OverflowError) as problem:
        raise ValueError(f"the {schema.__name__} is invalid: {problem}") from problem


def _names_in(value: Any) -> Iterator[str]:
    """Yields the names of the given fields, including nested ones."""
    if isinstance(value, Mapping):
        yield from value
        yield from _names_in(list(value.values()))
    elif isinstance(value, list):
        for element in value:
            yield from _names_in(element)


@cache
def _names_of_all_versions(api: Api) -> frozenset[str]:
    versions = range(api.oldest, api.newest + 1)
    return frozenset(name for version in versions for name in _names_of(_request_schema(api.key, version)))


def _names_of(schema: Any) -> Iterator[str]:
    """Yields the names of a schema's fields, including nested ones."""
    for name, structure in _structures(schema).items():
        yield name
        if structure:
            yield from _names_of(structure)


def _entity(schema: Any, values: Mapping[str, Any]) -> Any:
    known = _structures(schema)
    return schema(**{name: _value(known[name], value) for name, value in values.items() if name in known})


def _value(structure: Any, value: Any) -> Any:
    if isinstance(value, list):
        return tuple(_value(structure, element) for element in value)
    return _entity(structure, value) if isinstance(value, Mapping) else value


@cache
def _structures(schema: Any) -> Mapping[str, Any]:
    """Maps each field to the schema of the structures that it holds, or to None."""
    return {field.name: _structure_in(field.type) for field in dataclasses.fields(schema)}


def _structure_in(annotation: Any) -> Any:
    if dataclasses.is_dataclass(annotation):
        return annotation
    return next(filter(None, map(_structure_in, get_args(annotation))), None)
