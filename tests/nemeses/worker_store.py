"""A register server with workers, and a proxy for it: `worker_store.py KIND [HOST]`.

Three forked workers take turns with a lock, and the master replaces any that dies. Each write is synced.

- `correct`: the lock is a `flock`, which ends with its owner.
- `shared-lock`: the lock is a byte in a pipe, which is lost with its owner.
- `unsupervised`: like `shared-lock`, but the master replaces no worker.
- `stale-lock`: the lock is a link to its owner's ID. A worker that finds a dead owner moves the link aside, although
  another may have done so and taken the lock meanwhile.
- `forking`, `scheduling`: the master never replaces its only worker. It forks a handler for each connection, which
  waits for that worker, or a short job several times a second.
- `stuck-start`: the only worker opens the port itself, once no file says that an earlier one is running.
- `proxy`, `forgetful-proxy`: forwards to `HOST`, which it looks up for each request, or only once.
"""

import fcntl
import os
import socket
import sys
import time

KIND, *HOST = sys.argv[1:]
PORT = 8080


class Lock:
    def __enter__(self) -> None:
        if KIND in ("correct", "forking"):
            self._file = os.open("lock", os.O_CREAT)
            fcntl.flock(self._file, fcntl.LOCK_EX)
        elif KIND == "stale-lock":
            while not self._has_linked():
                time.sleep(0.01)
        else:
            os.read(TOKEN[0], 1)

    def _has_linked(self) -> bool:
        try:
            if not os.access(f"/proc/{os.readlink('lock')}", os.F_OK):  # noqa: PTH115 - starts faster without pathlib
                os.rename("lock", "stale")  # noqa: PTH104
        except FileNotFoundError:
            pass
        try:
            os.symlink(str(os.getpid()), "lock")  # noqa: PTH211
        except FileExistsError:
            return False
        return True

    def __exit__(self, *_: object) -> None:
        if KIND in ("correct", "forking"):
            os.close(self._file)
        elif KIND == "stale-lock":
            os.remove("lock")  # noqa: PTH107
        else:
            os.write(TOKEN[1], b".")


def stored() -> dict[str, str]:
    with open("values") as file:  # noqa: PTH123
        return {key: value for key, value in map(str.split, file)}  # noqa: C416 - typed


def serve(method: str, path: str, body: str) -> tuple[int, str]:
    if KIND == "forking":
        os.read(TICKETS[0], 1)
    with Lock():
        values = stored()
        if method == "GET":
            return (200, values[path]) if path in values else (404, "")
        with open(name := f"new.{os.getpid()}", "w") as file:  # noqa: PTH123
            file.writelines(f"{key} {value}\n" for key, value in (values | {path: body}).items())
            file.flush()
            os.fsync(file.fileno())
        os.rename(name, "values")  # noqa: PTH104
        return 200, ""


def forward(method: str, path: str, body: str) -> tuple[int, str]:
    with socket.create_connection((UPSTREAM, PORT), timeout=0.5) as upstream:
        upstream.sendall(f"{method} {path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        head, _, text = upstream.makefile().read().partition("\n\n")
    return int(head.split()[1]) if head else 503, text


def answer(client: socket.socket) -> None:
    with client, client.makefile() as stream:
        if head := list(iter(lambda: stream.readline().strip(), "")):
            size = sum(int(line.partition(":")[2]) for line in head if line.lower().startswith("content-length"))
            method, path, _ = head[0].split()
            status, text = (forward if HOST else serve)(method, path, stream.read(size))
            reply = f"HTTP/1.1 {status} -\r\nContent-Length: {len(text)}\r\nConnection: close\r\n\r\n{text}"
            client.sendall(reply.encode())


def work() -> None:
    while True:
        try:
            answer(LISTENER.accept()[0])
        except OSError as error:
            sys.stderr.write(f"{error}\n")


def fork_handlers() -> None:
    if not os.fork():
        while True:
            os.write(TICKETS[1], b".")
            time.sleep(0.02)
    while True:
        client = LISTENER.accept()[0]
        if not os.fork():
            try:
                answer(client)
            finally:
                os._exit(0)
        client.close()


def fork_jobs() -> None:
    if not os.fork():
        work()
    while True:
        time.sleep(0.05)
        if not (job := os.fork()):
            time.sleep(0.2)
            os._exit(0)
        os.waitpid(job, 0)


def wait_for_predecessor() -> None:
    while os.access("/dev/shm/running", os.F_OK):
        time.sleep(0.1)
    os.close(os.open("/dev/shm/running", os.O_CREAT))


if KIND == "stuck-start":
    while os.fork():
        os.wait()
    wait_for_predecessor()
LISTENER = socket.create_server((os.environ["ADDRESS"], PORT))
if HOST:
    UPSTREAM = socket.gethostbyname(HOST[0]) if KIND == "forgetful-proxy" else HOST[0]
    work()
TOKEN = os.pipe()
os.write(TOKEN[1], b".")
os.close(os.open("values", os.O_CREAT))
if KIND == "stuck-start":
    work()
if KIND == "forking":
    TICKETS = os.pipe()
    fork_handlers()
if KIND == "scheduling":
    fork_jobs()
for _ in range(3):
    if not os.fork():
        work()
while os.wait():
    if KIND != "unsupervised" and not os.fork():
        work()
