"""Exchanges and captures, made from message logs as the supervisor writes them."""

import json
import random
import subprocess
from pathlib import Path

import pytest

from splitbrain.harness.secrets.masks import Masks
from splitbrain.harness.timeline import exchanges, packets
from splitbrain.harness.timeline.entries import Entry, looks_like_error, printable_text, query_matcher
from tests.support.tiers import needs

MS = 1_000_000
SECRET = "correct-horse-battery"


class Wire:
    """A message log of connections from `api` to `db`."""

    def __init__(self, folder: Path) -> None:
        self.file = folder / "messages"
        self._lines: list[dict[str, object]] = []
        self._ends = ["10.0.0.1:40000", ""]

    def connect(self, at_ms: int, port: int, answer: str = "accept") -> None:
        self._ends = [f"10.0.0.1:{40000 + at_ms}", f"10.0.0.2:{port}"]
        self.send(at_ms, 0, kind="open")
        self.send(at_ms + 1, 1, kind=answer, end=answer == "refuse")

    def send(
        self,
        at_ms: int,
        side: int,
        data: bytes = b"",
        *,
        kind: str = "data",
        end: bool = False,
        takes_ms: int | None = 1,
    ) -> None:
        number, names = len(self._lines) + 1, ("api", "db")
        route = {"from": names[side], "to": names[1 - side], "source": self._ends[side], "target": self._ends[1 - side]}
        fate = "dropped" if takes_ms is None else "sent"
        packet = {"kind": kind, "fate": fate, "end": end, "data": data.decode("latin-1")}
        self._lines.append({"number": number, "ns": at_ms * MS, **route, **packet})
        if takes_ms is not None:
            self._lines.append({"number": number, "ns": (at_ms + takes_ms) * MS, "fate": "arrived"})

    def traffic(self, secret: str = SECRET) -> packets.Traffic:
        lines = sorted(self._lines, key=lambda line: int(str(line["ns"])))
        self.file.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
        return packets.read_traffic(self.file, 0, 60_000 * MS, Masks({"KEY": secret}))

    def entries(self, secret: str = SECRET) -> list[Entry]:
        return list(exchanges.pair_exchanges(self.traffic(secret)))


@pytest.fixture
def wire(tmp_path: Path) -> Wire:
    made = Wire(tmp_path)
    made.connect(0, 80)
    return made


def test_a_request_is_paired_with_its_reply_even_if_either_takes_several_writes(wire: Wire) -> None:
    for at_ms, side, data in [(10, 0, b"GET / "), (11, 0, b"HTTP/1.1\r\n\r\n"), (13, 1, b"200\r\n"), (14, 1, b"ok")]:
        wire.send(at_ms, side, data)
    wire.send(14, 1, end=True)
    assert wire.entries() == [
        Entry(
            10 * MS,
            "exchange",
            "api",
            "port 80 #1",
            "GET / HTTP/1.1",
            "db",
            "200↵ok",
            "answered in 5.0 ms",
            plain_text="GET /",
            plain_reply="200 ok",
            arrived_ns=12 * MS,
            answered_ns=15 * MS,
            replied_ns=14 * MS,
        )
    ]


@pytest.mark.parametrize(
    ("takes_ms", "then", "outcome", "is_error"),
    [
        (1, [], "no reply in the remaining 59.990 s", True),
        (None, [], "never arrived; no reply in the remaining 59.990 s", True),
        (1, [(3010, 0, b"", "data")], "closed by api after 3.000 s; no reply", True),
        (1, [(60_000, 0, b"", "data")], "no reply in the remaining 59.990 s", True),
        (1, [(510, 1, b"", "reset")], "reset by db after 500.0 ms; no reply", True),
        (1, [(10, 0, b"", "data")], "sent, then closed", False),
        (
            450,
            [(500, 1, b"pong", "data")],
            "arrived at 0.460 s; answered in 491.0 ms (reply sent at 0.500 s, received at 0.501 s)",
            False,
        ),
    ],
)
def test_the_outcome_tells_what_became_of_a_request(
    wire: Wire, takes_ms: int | None, then: list[tuple[int, int, bytes, str]], outcome: str, is_error: bool
) -> None:
    wire.send(10, 0, b"ping", takes_ms=takes_ms)
    for at_ms, side, data, kind in then:
        wire.send(at_ms, side, data, kind=kind, end=not data)
    [found] = wire.entries()
    assert (found.outcome, found.is_error) == (outcome, is_error)


def test_data_that_the_callee_sent_before_a_request_arrived_is_not_its_reply(wire: Wire) -> None:
    wire.send(10, 0, b"second", takes_ms=400)
    wire.send(100, 1, b"late reply to the first")
    wire.send(420, 1, b"reply to the second")
    assert [(one.text, one.reply) for one in wire.entries()] == [
        ("second", "reply to the second"),
        ("late reply to the first", ""),
    ]


def test_only_a_failed_connection_attempt_is_an_exchange(wire: Wire) -> None:
    wire.connect(5, 81, "refuse")
    assert [(one.source, one.text, one.outcome) for one in wire.entries()] == [
        ("port 81 #2", "(connect)", "refused by db after 1.0 ms; no reply")
    ]


def test_a_stream_of_messages_is_no_error(wire: Wire) -> None:
    for at_ms in (100, 200, 210):
        wire.send(at_ms, 0, b"beat")
    assert [(one.outcome, one.is_error) for one in wire.entries()] == [("arrived", False)] * 3


def test_the_oldest_packets_are_dropped_and_counted(wire: Wire, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(packets, "PACKETS_MAX", 1)
    wire.send(10, 0, b"ping")
    assert wire.traffic().omitted == 2 and [one.text for one in wire.entries()] == ["ping"]


@pytest.mark.system
@pytest.mark.parametrize("secret", [SECRET, "hunter"])
def test_a_secret_is_masked_however_it_is_split(tmp_path: Path, secret: str) -> None:
    rng, data = random.Random(1), b"p\x00\x00\x00A" + secret.encode() + b"C\x00 and " + secret.encode()
    for _ in range(30):
        wire, cuts = Wire(tmp_path), sorted(rng.sample(range(1, len(data)), 4))
        wire.connect(0, 80)
        for start, stop in zip([0, *cuts], [*cuts, len(data)], strict=True):
            wire.send(10, 0, data[start:stop])
        sent = b"".join(packet.data for packet in wire.traffic(secret).packets)
        assert sent == data.replace(secret.encode(), b"${KEY}".ljust(len(secret), b"*"))
        assert [one.text for one in wire.entries(secret)] == ["p·A${KEY}C· and ${KEY}"]


def test_binary_data_keeps_its_text_and_its_integers() -> None:
    assert printable_text(b"\x00id\x00\x00\x00\x00\x02\x009\x00\x00\x00\x0257\xff\xc3\xa9\r\n") == "id·«57»·57·é"


@pytest.mark.parametrize(
    ("query", "expected"),
    [("57", [0, 3, 4]), ("ORDER 57", [0]), ('"57 paid"', [0]), ("order -57", [1]), ("57|157 order", [0, 1]), ("(", [])],
)
def test_a_search_matches_whole_numbers(query: str, expected: list[int]) -> None:
    texts = ["order 57 paid", "order 157", "at 10:57:01 id a57f", "·57C·", '{"value":"NTc="}']
    matches = query_matcher(query)
    assert [place for place, text in enumerate(texts) if matches(Entry(0, "log", "n1", "", text))] == expected


def test_errors_are_recognized_by_their_words() -> None:
    texts = ["KeyError: 'x'", '{"level":"warn"}', "connection refused", "errors=0 error=nil", "max_fails 3"]
    assert [looks_like_error(Entry(0, "log", "n1", "", text)) for text in texts] == [True, True, True, False, False]


@needs("tshark")
def test_tshark_decodes_http_and_postgresql(wire: Wire, tmp_path: Path) -> None:
    def message(type: bytes, body: bytes) -> bytes:
        return type + (len(body) + 4).to_bytes(4) + body

    wire.send(10, 0, b"POST /orders HTTP/1.1\r\nContent-Length: 100000\r\n\r\n" + b"x" * 100_000)
    wire.send(12, 1, b"HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n", end=True)
    wire.connect(20, 5432)
    wire.send(30, 0, message(b"", b"\x00\x03\x00\x00user\x00shop\x00\x00"))
    wire.send(32, 1, message(b"R", bytes(4)) + message(b"Z", b"I"))
    wire.send(34, 0, message(b"Q", f"SELECT '{SECRET}'\0".encode()))
    (file := tmp_path / "traffic.pcapng").write_bytes(b"".join(packets.pcapng_blocks(wire.traffic(), 10**18)))
    fields = ["http.request.uri", "http.response.code", "pgsql.query", "_ws.malformed", "tcp.analysis.flags"]
    command = ["tshark", "-n", "-r", str(file), "-T", "fields", *(word for one in fields for word in ("-e", one))]
    printed = subprocess.run(command, capture_output=True, text=True, timeout=300, check=True).stdout
    assert printed.split() == ["/orders", "201", "SELECT", "'${KEY}***************'"]


def test_the_exchanges_before_a_violation_outlive_the_limit(wire: Wire, monkeypatch: pytest.MonkeyPatch) -> None:
    for number in range(20):
        wire.send(100 * number + 10, 0, b"get %d" % number)
        wire.send(100 * number + 12, 1, b"ok")
    wire.traffic()
    monkeypatch.setattr(packets, "PACKETS_MAX", 8)
    traffic = packets.read_traffic(wire.file, 0, 2000 * MS, Masks({}), [550 * MS])
    found = [(entry.text, entry.reply) for entry in exchanges.pair_exchanges(traffic)]
    assert found == [(f"get {number}", "ok") for number in (4, 5, 18, 19)]


PROOF = b"dHzbZapWIk4jUhN+Ute9ytag9zj"


@pytest.mark.parametrize(
    ("before", "proof", "after"),
    [
        (b"p\0\0\0\x6cc=biws,r=nonce,p=", PROOF + b"=", b""),
        (b"R\0\0\0\x36\0\0\0\x0cv=", PROOF + b"fMHgsqmmiz7AndVQ=", b"R"),
        (b"p\0\0\0\x28md5", b"0123456789abcdef" * 2, b"\0"),
        (b"\x50\0\0\x01\x05\xa2\x08\0\0\0\0\x01\xff" + bytes(23) + b"app\0\x14", PROOF[:20], b"db\0"),
        (b"\x20\0\0\x03", (PROOF * 2)[:32], b""),
    ],
    ids=["scram-client", "scram-server", "md5", "mysql", "mysql-switch"],
)
def test_the_hash_of_a_login_is_erased(tmp_path: Path, before: bytes, proof: bytes, after: bytes) -> None:
    wire = Wire(tmp_path)
    wire.connect(0, 5432)
    wire.send(10, 0, before + proof + after)
    assert wire.traffic().packets[-1].data == before + b"*" * len(proof) + after
