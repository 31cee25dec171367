"""A correct job server. It journals each job, and runs it 0.2 s later, or 5 minutes after a crash."""

import json
import os
import socket
import sys
import threading
import time
from pathlib import Path

journal = os.open(sys.argv[1], os.O_RDWR | os.O_APPEND | os.O_CREAT)
os.fsync(os.open(Path(sys.argv[1]).parent, os.O_RDONLY))
lines = Path(sys.argv[1]).read_text().splitlines()
records = [tuple(line.split()[:3]) for line in lines if line.rstrip().endswith(" .")]
done = {(key, job) for state, key, job in records if state == "done"}


def note(state, key, job):
    record = f"\n{state} {key} {job} .".encode()
    if os.write(journal, record) < len(record):
        raise OSError("the disk is full")
    os.fsync(journal)


def work(jobs, delay):
    time.sleep(delay)
    for key, job in jobs:
        note("done", key, job)
        done.add((key, job))


def serve(connection):
    stream = connection.makefile("rb")
    while first := stream.readline():
        while stream.readline().strip():
            pass
        _, _, key, *job = first.decode().split()[1].split("/")
        if job:
            note("queued", key, job[0])
            threading.Thread(target=work, args=([(key, job[0])], 0.2)).start()
        body = json.dumps([] if job else [int(number) for user, number in done.copy() if user == key]).encode()
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


threading.Thread(target=work, args=({(key, job) for _, key, job in records} - done, 300)).start()
listener = socket.create_server(("", 8080), backlog=128)
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],)).start()
