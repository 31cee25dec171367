"""A user's login, and the ways in which it fails."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field

from splitbrain.harness.contracts._service_settings import ServiceSettings, is_variable
from splitbrain.targets.request_errors import Malformed, NotSent, Unanswered, plain


@dataclass(frozen=True, slots=True)
class Credentials:
    """A user and a password. `method` is the protocol's name for the way in which they are presented."""

    user: str
    password: str = field(repr=False)
    method: str
    realm: str = ""


class LoginDemanded(NotSent):
    """The server has denied a request before the load. `methods` are the ways to log in, the best first."""

    def __init__(self, node: str, said: object, methods: Sequence[str]) -> None:
        super().__init__(str(said))
        self.node = node
        self.methods = methods


class LoginRefused(NotSent):
    """The server has rejected the password, or demands one."""


class CannotLogIn(Malformed):
    """The server asks for something that the client does not have, or fails to prove that it knows the password."""


def first_listed(users: str, passwords: str) -> dict[str, str]:
    """Returns the options for the first login in the lists of a Bitnami image, or none if a list is empty."""
    user, password = (re.split("[,; ]", listed.strip())[0] for listed in (users, passwords))
    return {"user": user, "password": password} if user and password else {}


def first_of(node: ServiceSettings, **names: str) -> dict[str, str]:
    """Returns the first value of the setting for each option, or none unless all of them have one."""
    values = {option: next(iter(node.values(name)), "") for option, name in names.items()}
    return checked(node, values) if all(values.values()) else {}


def checked(node: ServiceSettings, login: dict[str, str]) -> dict[str, str]:
    """Returns the login of a server, and notes in `node.unread` each part that seems to be an unset variable."""
    for option, value in login.items():
        if is_variable(value):
            node.unread[f"the {option}"] = "it seems to name a variable that the service does not have"
    return login


@contextmanager
def logging_in() -> Iterator[None]:
    """Turns every error of a login into `NotSent`, because the request that needs the login has not been sent."""
    try:
        yield
    except NotSent:
        raise
    except CannotLogIn as problem:
        raise LoginRefused(str(problem)) from problem
    except (Unanswered, ValueError) as problem:
        raise NotSent(plain(f"the login failed: {problem}")) from problem
