"""Books a room at the hotel. A booking that does not go through is cancelled there."""

import time

from web import Status, call, serve

HOTEL = "http://hotel:8080"


def cancel(booking):
    for _ in range(5):
        try:
            return call("DELETE", f"{HOTEL}/reservations/{booking}", timeout=1)
        except OSError as error:
            print(f"cannot cancel {booking}: {error}", flush=True)
            time.sleep(0.3)
    raise Status(504, "the state of the booking is unknown")


def book(booking, request):
    try:
        reservation = call("PUT", f"{HOTEL}/reservations/{booking}", {"nights": request["nights"]}, timeout=1)
    except OSError as error:
        print(f"cannot reserve {booking}: {error}", flush=True)
        cancel(booking)
        return {"state": "cancelled"}
    return {"state": "confirmed", "room": reservation["room"]}


serve({"POST /bookings": book})
