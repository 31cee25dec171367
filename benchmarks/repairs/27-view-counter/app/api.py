"""Counts the views of videos in Redis. The totals follow shortly afterwards."""

from resp import command
from web import call, serve


def add_views(video, views):
    command("HINCRBY", "views:pending", video, views)


def total(video):
    return call("GET", "totals", f"/totals/{video}")


serve({"POST /views": add_views, "GET /views": total})
