"""A value is found in the formats of stores, and not in other numbers."""

import io
import struct
from random import Random

import pytest

from splitbrain.harness.history import operation
from splitbrain.harness.replay.supervisor_logs import DiskQuery, disk_calls_in
from splitbrain.harness.timeline.logs import Mark
from splitbrain.harness.timeline.values import Sought, ValueSearch
from tests.harness.explaining.logged_disks import Disk
from tests.support.histories import ns

FORMATS = {
    "words": lambda number, key, value: b"%08x %d put %d %d\n" % (number * 2654435761 % 2**32, number, key, value),
    "json": lambda number, key, value: b'{"key":"%d","seq":%d,"value":"%d"}\n' % (key, number, value),
    "resp": lambda _, key, value: b"*3\r\n$3\r\nSET\r\n$2\r\n%d\r\n$3\r\n%d\r\n" % (key, value),
    "lengths": lambda _, key, value: struct.pack("<II", 2, 3) + b"%d%d" % (key, value),
    "binary": lambda _, key, value: struct.pack("<BIQ", 255, key, value),
}


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("form", FORMATS)
def test_each_value_is_found_in_its_own_record_only(form: str, seed: int) -> None:
    """The numbers of the records run ahead of the values, or behind them."""
    random = Random(seed)
    shift, keys = random.choice([-7, 7]), {value: random.randrange(10, 20) for value in range(100, 250)}
    sought = random.sample(sorted(keys), 4)
    search = ValueSearch(Sought(str(keys[value]), str(value), value) for value in sought)
    found = [(at, search.find(FORMATS[form](at + shift, key, at), at)) for at, key in keys.items()]
    places = {
        (int(place.value.partition("=")[2]), at) for at, places in found for place in places if search.counts(place)
    }
    assert places == {(value, value) for value in sought}


@pytest.mark.parametrize(("lengths", "is_found"), [((1, 1), True), ((2,), False)])
def test_a_field_with_its_own_length_is_not_split_into_key_and_value(lengths: tuple[int, ...], is_found: bool) -> None:
    data = b"".join(struct.pack(">I", length) for length in lengths) + b"34"
    assert bool(ValueSearch([Sought("3", "4", 0)]).find(data, 1)) is is_found


def test_an_element_is_found_in_a_list_far_from_its_key() -> None:
    data = b'{"4": [%s]}' % b", ".join(b"%d" % number for number in range(100, 300))
    search = ValueSearch([Sought("4", "257", 0, is_element=True)])
    assert [data[found.start : found.end] for found in search.find(data, 0) if search.counts(found)] == [b"257"]


def test_a_payload_is_marked_by_the_write_that_completes_it() -> None:
    with operation.payload_size(300):
        payload = operation.payload(57).encode()
    log = Disk().write(b"head" + payload[:200]).write(payload[200:]).write(b"\n").at(1).lose(250).log
    query = DiskQuery(ns(2), [Sought("4", "57", 0)], payload_size=300)
    recorded = disk_calls_in(io.BytesIO(log + b'{"ns": 1'), 0, query)
    assert [call.values for call in recorded.calls] == [(), (Mark("4=57", 4, 300),), (), ()]


def test_no_value_counts_as_sought_if_bytes_are_missing() -> None:
    log = Disk().write(b"4 57\n").call("limit").log
    recorded = disk_calls_in(io.BytesIO(log), 0, DiskQuery(ns(2), [Sought("4", "57", 0)]))
    assert (recorded.values, recorded.calls[0].values) == ([], ())


def test_bytes_are_missing_even_if_a_log_file_has_reached_the_limit() -> None:
    log = Disk().write(b"4 57\n").call("limit", "server.log").log
    query = DiskQuery(ns(2), [Sought("4", "57", 0)], log_files=["server.log"])
    assert disk_calls_in(io.BytesIO(log), 0, query).values == []


def test_the_binary_id_of_a_later_record_is_not_taken_for_a_value_that_is_stored_as_text() -> None:
    search = ValueSearch(Sought("2", str(value), value) for value in (120, 130, 140))
    records = {value: struct.pack("<II", 2, value - 7) + bytes(200) + b"%d\r\n" % value for value in range(100, 160)}
    found = [(at, search.find(record, at)) for at, record in records.items()]
    assert {at for at, places in found for place in places if search.counts(place)} == {120, 130, 140}
