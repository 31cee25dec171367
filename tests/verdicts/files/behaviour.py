"""How each system of the two tables answers. Both the real server and the scripted histories follow this module."""

OK, CONFLICT, UNAVAILABLE, UNAUTHORIZED = 200, 409, 503, 401
HANGS, NOT_LISTENING = -1, -2

WARM_UP_S = 3.0
LIFE_S = 2.0
"""The time after which a server in a crash loop exits."""


def answer(system: str, *, is_restarted: bool, age_s: float, is_write: bool, writes: int) -> int:
    """Returns the status for a request. `age_s` is the time since the server started, and `writes` counts from 0."""
    if is_write and system == "refuses-writes":
        return UNAVAILABLE
    if is_write and system == "contended":
        return CONFLICT if writes % 3 else OK
    if not is_restarted:
        return OK
    return {
        "dead": NOT_LISTENING,
        "only-errors": UNAVAILABLE,
        "only-401": UNAUTHORIZED,
        "hangs": HANGS,
        "read-only": UNAVAILABLE if is_write else OK,
        "slow-start": UNAVAILABLE if age_s < WARM_UP_S else OK,
    }.get(system, OK)
