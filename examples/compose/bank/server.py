"""A bank with two accounts in Redis. `POST /transfer/AMOUNT` moves money from the first to the second.

The planted bug: a transfer is two commands, and the server can die between them. With FIXED=1, it is one transaction.
"""

import json
import os
import socket
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

TOTAL = 1000


def always(condition, message, details):
    """Reports an assertion without a library. The Antithesis SDKs have a function of this name that does the same."""
    if directory := os.environ.get("ANTITHESIS_OUTPUT_DIR"):
        assertion = {"assert_type": "always", "message": message, "condition": condition, "details": details}
        with Path(directory, "sdk.jsonl").open("a") as output:
            output.write(json.dumps({"antithesis_assert": {**assertion, "location": {"file": "server.py"}}}) + "\n")


def redis(*commands):
    """Sends commands on a new connection, and returns the lines of the replies."""
    with socket.create_connection(("db", 6379), timeout=1) as connection:
        connection.sendall("".join(f"{command}\r\n" for command in (*commands, "QUIT")).encode())
        lines = connection.makefile().read().split()
    if len(lines) <= len(commands) or any(line.startswith("-") and not line[1:].isdigit() for line in lines):
        raise ConnectionError(lines)
    return lines


def transfer(amount):
    _, _, first, _, second, _ = redis("MGET first second")
    always(int(first) + int(second) == TOTAL, "no money is lost", {"first": first, "second": second})
    debit, credit = f"DECRBY first {amount}", f"INCRBY second {amount}"
    if os.environ.get("FIXED"):
        redis("MULTI", debit, credit, "EXEC")
    else:
        redis(debit)
        redis(credit)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            transfer(int(self.path.removeprefix("/transfer/")))
            self.send_response(204)
        except OSError:
            self.send_response(503)
        self.end_headers()


if __name__ == "__main__":
    redis(f"MSETNX first {TOTAL} second 0")
    HTTPServer(("", 8080), Handler).serve_forever()
