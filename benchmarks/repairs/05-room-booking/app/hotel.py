"""The hotel's reservation system."""

from itertools import count
from threading import Lock

from web import Status, serve

mutex = Lock()
rooms = count(100)
reservations = {}


def reserve(booking, request):
    if not 1 <= request["nights"] <= 30:
        raise Status(400, "bad number of nights")
    with mutex:
        if booking not in reservations:
            reservations[booking] = {"room": next(rooms), "nights": request["nights"]}
        return reservations[booking]


def cancel(booking):
    with mutex:
        reservations.pop(booking, None)
    return {"ok": True}


def listing():
    with mutex:
        return list(reservations)


serve({"PUT /reservations": reserve, "DELETE /reservations": cancel, "GET /reservations": listing})
