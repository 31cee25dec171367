"""Values in a SqliteDict that commits after every change."""

import web
from sqlitedict import SqliteDict

values = SqliteDict("values.sqlite", autocommit=True)


def application(method: str, path: list[str], body: bytes) -> tuple[int, object]:
    key = path[1]
    if method == "GET":
        return 200, {"value": values.get(key)}
    values[key] = body.decode()
    return 200, {}


web.serve(application)
