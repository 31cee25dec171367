"""A psycopg client that stores each register as a row in PostgreSQL. It connects to the current primary."""

import psycopg

from splitbrain import Failed


class Client:
    def __init__(self, host, port, nodes):
        others = [node.host for node in nodes if node.role == "db" and node.host != host]
        self.db = psycopg.connect(
            host=",".join([host, *others]),
            port=port,
            user="postgres",
            target_session_attrs="read-write",
            autocommit=True,
            connect_timeout=2,
            sslmode="disable",
            gssencmode="disable",
        )

    def read(self, key):
        row = self.db.execute("select value from registers where key = %s", [key]).fetchone()
        return row and row[0]

    def write(self, key, value):
        upsert = "insert into registers values (%s, %s) on conflict (key) do update set value = excluded.value"
        self.db.execute(upsert, [key, value])

    def cas(self, key, old, new):
        update = "update registers set value = %s where key = %s and value = %s"
        if not self.db.execute(update, [new, key, old]).rowcount:
            raise Failed("the register holds another value")

    def close(self):
        self.db.close()
