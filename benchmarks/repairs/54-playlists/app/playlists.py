"""Playlists in memory, with a snapshot and a journal of the changes since."""

import json
import logging
import os
import zlib
from pathlib import Path
from threading import Lock

from web import HttpError, serve

SNAPSHOT, JOURNAL = Path("playlists.json"), Path("playlists.journal")
CHANGES_PER_SNAPSHOT = 100


def rename(source, target):
    source.replace(target)
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def save(path, text):
    temporary = path.with_suffix(".tmp")
    with temporary.open("w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    rename(temporary, path)


def encode(change):
    text = json.dumps(change).encode()
    return b"%08x %s\n" % (zlib.crc32(text), text)


def read_journal():
    for line in JOURNAL.read_bytes().split(b"\n")[:-1] if JOURNAL.exists() else ():
        checksum, _, text = line.partition(b" ")
        if checksum != b"%08x" % zlib.crc32(text):
            logging.warning("the journal ends with an incomplete record")
            return
        yield json.loads(text)


class Library:
    def __init__(self):
        self.lock = Lock()
        self.playlists = {}
        if SNAPSHOT.exists():
            self.playlists = {number: set(tracks) for number, tracks in json.loads(SNAPSHOT.read_text())}
        for change in read_journal():
            self.apply(*change)
        logging.info("recovered %d playlists", len(self.playlists))
        self.checkpoint()

    def apply(self, action, playlist, track):
        tracks = self.playlists.setdefault(playlist, set())
        if action == "add":
            tracks.add(track)
        else:
            tracks.discard(track)

    def start_journal(self):
        save(JOURNAL, "")
        self.journal = JOURNAL.open("ab")
        self.changes = 0

    def checkpoint(self):
        state = json.dumps([[number, sorted(tracks)] for number, tracks in self.playlists.items()])
        self.start_journal()
        save(SNAPSHOT, state)

    def commit(self, *change):
        try:
            self.journal.write(encode(change))
            self.journal.flush()
            os.fsync(self.journal.fileno())
            self.apply(*change)
            self.changes += 1
            if self.changes == CHANGES_PER_SNAPSHOT:
                self.journal.close()
                self.checkpoint()
        except OSError as error:
            logging.critical("cannot write to the disk: %s", error)
            os._exit(1)

    def add(self, playlist, track):
        with self.lock:
            self.commit("add", playlist, track)

    def remove(self, playlist, track):
        with self.lock:
            if track not in self.playlists.get(playlist, ()):
                raise HttpError(404, "no such track")
            self.commit("remove", playlist, track)
        return track

    def tracks(self, playlist):
        with self.lock:
            return sorted(self.playlists.get(playlist, ()))


logging.basicConfig(level=logging.INFO)
library = Library()
serve({"POST /tracks": library.add, "POST /removals": library.remove, "GET /tracks": library.tracks})
