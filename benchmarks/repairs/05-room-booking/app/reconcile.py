"""Compares what the guests were told with the hotel's books."""

from web import call

reserved = set(call("GET", "http://hotel:8080/reservations", timeout=30))
for booking, state in map(str.split, open("answers.txt")):
    if state == "confirmed":
        assert booking in reserved, f"{booking} is confirmed, but has no room"
    else:
        assert booking not in reserved, f"{booking} is {state}, but has a room"
