"""User profiles on several equal nodes. Each read and each write involves a majority."""

import json
import logging
import sys
from queue import SimpleQueue
from threading import Thread

from database import Database
from web import HttpError, call, serve

SCHEMA = "CREATE TABLE IF NOT EXISTS copies (user INTEGER PRIMARY KEY, version INTEGER NOT NULL, text TEXT NOT NULL);"
PEERS = sys.argv[1].split(",")
MAJORITY = (len(PEERS) + 1) // 2 + 1
TIMEOUT = 0.5

# A copy is a version and a text. Copies of the same version are ordered by their texts.
NO_COPY = (0, "")

database = Database("profiles.db", SCHEMA)


def local_copy(user):
    rows = database.query("SELECT version, text FROM copies WHERE user = ?", user)
    return rows[0] if rows else NO_COPY


def get_copy(user):
    if (copy := local_copy(user)) == NO_COPY:
        raise HttpError(404, "no copy")
    return copy


def put_copy(user, copy):
    with database.transaction() as connection:
        current = connection.execute("SELECT version, text FROM copies WHERE user = ?", (user,)).fetchone()
        if tuple(copy) > (current or NO_COPY):
            connection.execute("REPLACE INTO copies VALUES (?, ?, ?)", (user, *copy))


def remote_copy(peer, user):
    try:
        return tuple(call("GET", peer, f"/copies/{user}", timeout=TIMEOUT))
    except OSError:
        return NO_COPY


def ask_peers(request):
    """Returns the first results of as many peers as make a majority with this node."""
    outcomes = SimpleQueue()

    def ask(peer):
        try:
            outcomes.put(request(peer))
        except OSError as error:
            outcomes.put(error)

    for peer in PEERS:
        Thread(target=ask, args=(peer,), daemon=True).start()
    results = []
    for _ in PEERS:
        if not isinstance(outcome := outcomes.get(), OSError):
            results.append(outcome)
        if len(results) + 1 == MAJORITY:
            return results
    logging.warning("no majority")
    raise HttpError(503, "no majority")


def collect(user):
    return [local_copy(user), *ask_peers(lambda peer: remote_copy(peer, user))]


def spread(user, copy):
    put_copy(user, copy)
    ask_peers(lambda peer: call("PUT", peer, f"/copies/{user}", copy, timeout=TIMEOUT))


def read(user):
    copies = collect(user)
    newest = max(copies)
    if newest == NO_COPY:
        raise HttpError(404, "no profile")
    if min(copies) != newest:
        spread(user, newest)
    return json.loads(newest[1])


def write(user, body):
    version, _ = max(collect(user))
    spread(user, (version + 1, json.dumps(body["value"])))


logging.basicConfig(level=logging.INFO)
logging.info("starting with the peers %s", PEERS)
serve({"GET /profiles": read, "PUT /profiles": write, "GET /copies": get_copy, "PUT /copies": put_copy})
