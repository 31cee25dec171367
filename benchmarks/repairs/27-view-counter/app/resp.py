"""A minimal Redis client, with one connection for each command."""

import socket


def read_reply(stream):
    line = stream.readline()
    if not line.endswith(b"\r\n"):
        raise ConnectionError("incomplete reply from Redis")
    kind, text = line[:1], line[1:-2].decode()
    if kind == b"-":
        raise OSError(text)
    if kind == b"*":
        return [read_reply(stream) for _ in range(int(text))]
    if kind == b"$":
        return None if text == "-1" else read_string(stream, int(text))
    return int(text) if kind == b":" else text


def read_string(stream, size):
    data = stream.read(size + 2)
    if len(data) < size + 2:
        raise ConnectionError("incomplete reply from Redis")
    return data[:size].decode()


def command(*words):
    parts = [str(word).encode() for word in words]
    request = b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)
    with socket.create_connection(("redis", 6379), timeout=1) as connection, connection.makefile("rb") as stream:
        connection.sendall(b"*%d\r\n%s" % (len(parts), request))
        return read_reply(stream)
