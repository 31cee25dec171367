"""A durable SQLite database that the threads of a process share."""

import os
import sqlite3
import threading
from contextlib import contextmanager


class Database:
    def __init__(self, path, schema):
        self.lock = threading.Lock()
        # A killed process may leave a commit that is readable but not yet durable.
        os.sync()
        self.connection = sqlite3.connect(path, check_same_thread=False)
        self.connection.executescript(f"PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; {schema}")
        os.sync()

    @contextmanager
    def transaction(self):
        with self.lock, self.connection:
            yield self.connection
