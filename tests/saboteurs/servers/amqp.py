"""AMQP brokers, which deliver a message again if its connection ends before the acknowledgment."""

from __future__ import annotations

import struct

from splitbrain.targets._protocols.amqp import protocol as amqp
from tests.saboteurs.servers.session import Session

_FIXED = {
    amqp.START_OK: (amqp.TUNE, struct.pack(">HIH", 1, 0, 0)),
    amqp.OPEN: (amqp.OPEN_OK, b"\0"),
    amqp.CHANNEL_OPEN: (amqp.CHANNEL_OPEN_OK, bytes(4)),
    amqp.CONFIRM: (amqp.CONFIRM_OK, b""),
    amqp.DECLARE: (amqp.DECLARE_OK, bytes(9)),
}


class Server(Session):
    unacknowledged = None
    """The queue and the item of the last delivery."""

    def receive(self, data):
        if data == amqp.PROTOCOL_HEADER:
            return _method(amqp.START, b"\0\x09" + bytes(4) + b"\0\0\0\5PLAIN\0\0\0\5en_US")
        return super().receive(data)

    def requests(self, data):
        """Returns the payload of each method, followed by those of its content."""
        requests = []
        while data:
            kind, _, size = struct.unpack_from(">BHI", data)
            if kind == amqp.METHOD:
                requests.append([])
            requests[-1].append(data[7 : 7 + size])
            data = data[8 + size :]
        return requests

    def answer(self, request):
        payload, *content = request
        match method := struct.unpack_from(">HH", payload):
            case amqp.PUBLISH:
                self.view.append(payload[8:-1].decode(), content[-1].decode())
                return _method(amqp.ACK, bytes(9))
            case amqp.GET:
                return self._deliver(payload[7:-1].decode())
            case amqp.ACK:
                self.view.remove(*self.unacknowledged)
                self._release()
        return _method(*_FIXED[method]) if method in _FIXED else b""

    def refusal(self, request, reason):
        return _method(amqp.CHANNEL_CLOSE, struct.pack(">HB4sI", 541, 4, b"busy", 0))

    def close(self):
        self._release()

    def _release(self):
        if self.unacknowledged:
            self.view.store.reserved.remove(self.unacknowledged[1])
        self.unacknowledged = None

    def _deliver(self, queue):
        reserved = self.view.store.reserved
        item = next((item for item in self.view.visible(queue) if item not in reserved), None)
        if item is None:
            return _method(amqp.GET_EMPTY, b"\0")
        reserved.add(item)
        self.unacknowledged = queue, item
        body = self.view.sent(queue, [item])[0].text.encode()
        header = struct.pack(">HHQH", 60, 0, len(body), 0)
        return _method(amqp.GET_OK, bytes(15)) + _frame(amqp.HEADER, header) + _frame(amqp.BODY, body)


def _method(method, arguments):
    return _frame(amqp.METHOD, struct.pack(">HH", *method) + arguments, channel=int(method[0] != amqp.START[0]))


def _frame(kind, payload, channel=1):
    return struct.pack(">BHI", kind, channel, len(payload)) + payload + amqp.FRAME_END
