"""Accepts usage events, and keeps them for the worker."""

from threading import Condition

from web import call, serve

BATCH = 20
changed = Condition()
events = []
committed = 0


def record(account, request):
    with changed:
        events.append({"offset": len(events), "account": account, "units": int(request["units"])})
        changed.notify_all()


def poll():
    with changed:
        changed.wait_for(lambda: len(events) > committed, timeout=5)
        return events[committed : committed + BATCH]


def commit(offset):
    global committed
    with changed:
        committed = max(committed, int(offset))


def usage(account):
    return call("GET", f"http://billing:8080/totals/{account}")


serve({"POST /usage": record, "GET /usage": usage, "GET /events": poll, "PUT /committed": commit})
