"""The units that each account is billed for."""

from collections import Counter
from threading import Lock

from web import serve

mutex = Lock()
totals = Counter()
batches = set()


def add(batch, events):
    with mutex:
        if batch not in batches:
            batches.add(batch)
            for event in events:
                totals[event["account"]] += event["units"]


def total(account):
    with mutex:
        return totals[account]


serve({"POST /batches": add, "GET /totals": total})
