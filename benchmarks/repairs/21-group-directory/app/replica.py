"""A replica answers reads from memory, and forwards writes to the primary."""

import logging
import sys
import threading
import time

from support import NETWORK_ERRORS, fetch, serve

PRIMARY = sys.argv[1]
POLL_SECONDS = 0.1


class Replica:
    def __init__(self):
        self.lock = threading.Lock()
        self.groups = {}
        self.position = None

    def copy_everything(self):
        groups = {name: set(fetch(PRIMARY, f"/groups/{name}")) for name in fetch(PRIMARY, "/groups")}
        position = fetch(PRIMARY, "/status")["position"]
        with self.lock:
            self.groups, self.position = groups, position

    def catch_up(self):
        reply = {"expired": True} if self.position is None else fetch(PRIMARY, f"/changes/{self.position}")
        if reply.get("expired"):
            self.copy_everything()
            return
        with self.lock:
            for group, member in reply["changes"]:
                self.groups.setdefault(group, set()).add(member)
            self.position = reply["position"]

    def follow(self):
        while True:
            try:
                self.catch_up()
            except NETWORK_ERRORS as error:
                logging.warning("cannot reach the primary: %s", error)
            time.sleep(POLL_SECONDS)

    def route(self, *request):
        if self.position is None:
            return 503, {"error": "loading"}
        match request:
            case "POST", "groups", group, member:
                return 200, fetch(PRIMARY, f"/groups/{group}/{member}", "POST")
            case "GET", "groups", group:
                with self.lock:
                    return 200, sorted(self.groups.get(group, ()))
            case "GET", "status":
                return 200, {"position": self.position}
        return 404, {"error": "not found"}


if __name__ == "__main__":
    replica = Replica()
    threading.Thread(target=replica.follow, daemon=True).start()
    serve(replica.route)
