"""A minimal Redis client, so that the example needs no packages."""

import socket


def db(*command):
    return _call("db", command)


def queue(*command):
    return _call("queue", command)


def _call(host, command):
    """Sends one command, and returns its reply as text, or None. Raises OSError if the server does not confirm it."""
    with socket.create_connection((host, 6379), timeout=1) as connection:
        connection.sendall(" ".join(command).encode() + b"\r\nQUIT\r\n")
        reply = connection.makefile().read().splitlines()
    if len(reply) < 2 or reply[-1] != "+OK" or reply[0].startswith("-"):
        raise ConnectionError(f"{host} replied {reply}")
    return None if reply[0] == "$-1" else reply[-2].lstrip("+:")
