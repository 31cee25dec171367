"""The primary stores the members of all groups, and offers its recent changes to the replicas."""

import threading

from support import Journal, serve

BACKLOG = 300
lock = threading.Lock()
journal = Journal("members.jsonl")
groups = {}


def route(*request):
    with lock:
        position = len(journal.records)
        match request:
            case "POST", "groups", group, member:
                journal.append([group, int(member)])
                groups.setdefault(group, set()).add(int(member))
                return 200, {}
            case "GET", "groups", group:
                return 200, sorted(groups.get(group, ()))
            case "GET", "groups":
                return 200, list(groups)
            case "GET", "status":
                return 200, {"position": position}
            case "GET", "changes", start:
                if position - int(start) > BACKLOG:
                    return 200, {"expired": True}
                return 200, {"changes": journal.records[int(start) :], "position": position}
    return 404, {"error": "not found"}


if __name__ == "__main__":
    for name, number in journal.records:
        groups.setdefault(name, set()).add(number)
    serve(route)
