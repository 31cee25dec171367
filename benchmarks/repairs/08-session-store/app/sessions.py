"""Login sessions, kept in a snapshot and a journal of the changes since."""

import json
import os
from threading import Event, Lock, Thread

from journal import Journal, sync_directory
from web import serve

CHECKPOINT_EVERY = int(os.environ.get("CHECKPOINT_EVERY", 5000))
mutex = Lock()
due = Event()
journal = Journal("sessions.journal")
sessions, sequence = {}, 0

if os.path.exists("sessions.snapshot"):
    with open("sessions.snapshot") as stored:
        sequence, sessions = json.load(stored)
for number, name, data in journal.recovered:
    if number > sequence:
        sequence, sessions[name] = number, data
print(f"recovered {len(sessions)} sessions", flush=True)


def write_snapshot(text):
    with open("snapshot.tmp", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.replace("snapshot.tmp", "sessions.snapshot")
    sync_directory()


def clear_journal():
    os.ftruncate(journal.fd, 0)
    journal.end = 0


def checkpoint():
    with mutex:
        text = json.dumps([sequence, sessions])
    write_snapshot(text)
    with mutex:
        clear_journal()


def checkpointer():
    while due.wait():
        due.clear()
        try:
            checkpoint()
        except OSError as error:
            print(f"checkpoint failed: {error}", flush=True)


def save(session, request):
    global sequence
    with mutex:
        journal.append([sequence + 1, session, request["value"]])
        sequence += 1
        sessions[session] = request["value"]
        if sequence % CHECKPOINT_EVERY == 0:
            due.set()


def load(session):
    with mutex:
        return {"value": sessions.get(session)}


Thread(target=checkpointer, daemon=True).start()
serve({"GET /sessions": load, "PUT /sessions": save})
