"""A server that answers the line `COUNT [PADDING]` with that many bytes, and closes the connection at `quit`.

At `peers`, it answers with the number of its open connections, as one byte.
"""

import socket
import threading
from contextlib import suppress

peers = set()


def serve(connection: socket.socket) -> None:
    peers.add(connection)
    with suppress(OSError), connection, connection.makefile("rb") as lines:
        for line in lines:
            if line == b"quit\n":
                break
            if line == b"peers\n":
                connection.sendall(bytes([len(peers)]))
            else:
                connection.sendall(bytes(number % 251 for number in range(int(line.split()[0]))))
    peers.remove(connection)


if __name__ == "__main__":
    listener = socket.create_server(("", 7000))
    while True:
        threading.Thread(target=serve, args=[listener.accept()[0]]).start()
