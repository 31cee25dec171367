"""A register server with one defect for each everyday fault: `everyday_store.py ADDRESS PORT DEFECT [PEER]`.

It appends every write to a log. With any other value for `DEFECT`, it is correct.

- `shutdown`: the handler of SIGTERM replaces the log with a snapshot that omits the odd keys.
- `stubborn`: SIGTERM is ignored, which is correct.
- `compaction`: `POST /compact` empties the log before it writes the snapshot.
- `amnesia`: a node with an empty disk does not fetch the backup from its peer.
"""

import os
import signal
import socket
import sys
import time

ADDRESS, PORT, DEFECT, *PEER = sys.argv[1:]


def lines(values: dict[str, str]) -> str:
    return "".join(f"{key} {value}\n" for key, value in values.items())


def save(name: str, text: str, mode: str = "w") -> None:
    with open(name, mode) as file:  # noqa: PTH123 - starts faster without pathlib
        file.write(text)


def ask_peer(request: str) -> str:
    with socket.create_connection((PEER[0], int(PORT))) as peer:
        peer.sendall(request.encode())
        return peer.makefile().read().partition("\n\n")[2]


def shut_down(*_: object) -> None:
    if DEFECT == "shutdown":
        save("log", lines({key: value for key, value in VALUES.items() if int(key[-1]) % 2 == 0}))
    sys.exit(3)


def serve(method: str, path: str, body: str) -> tuple[int, str]:
    if method == "PUT":
        save("log", f"{path} {body}\n", "a")
        if PEER:
            ask_peer(f"PUT {path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}")
        VALUES[path] = body
    elif method == "POST":
        save(name := "log" if DEFECT == "compaction" else "next", "")
        time.sleep(0.1)
        save(name, lines(VALUES))
        os.rename(name, "log")  # noqa: PTH104
    elif path == "/all":
        return 200, lines(VALUES)
    return (200, VALUES.get(path, "")) if method != "GET" or path in VALUES else (404, "")


if PEER and DEFECT != "amnesia" and not os.access("log", os.F_OK):
    save("log", ask_peer("GET /all HTTP/1.1\r\n\r\n"))
save("log", "", "a")
with open("log") as log:  # noqa: PTH123
    VALUES = {key: value for key, value in map(str.split, log)}  # noqa: C416 - typed
signal.signal(signal.SIGTERM, signal.SIG_IGN if DEFECT == "stubborn" else shut_down)
listener = socket.create_server((ADDRESS, int(PORT)))
while True:
    with listener.accept()[0] as client, client.makefile() as stream:
        if head := list(iter(lambda: stream.readline().strip(), "")):
            size = sum(int(line.partition(":")[2]) for line in head if line.lower().startswith("content-length"))
            method, path, _ = head[0].split()
            status, text = serve(method, path, stream.read(size))
            reply = f"HTTP/1.1 {status} OK\r\nContent-Length: {len(text)}\r\nConnection: close\r\n\r\n{text}"
            client.sendall(reply.encode())
