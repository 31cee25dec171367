"""Connections to the servers: for clients, and for the statements that precede the load."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from functools import partial

from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.targets._protocols.sql.accepted import Entry
from splitbrain.targets._protocols.sql.flavor import Flavor
from splitbrain.targets._protocols.sql.session import Answer, CannotLogIn, Login, NoTls, Session
from splitbrain.targets._protocols.sql.waiting import Obstacle, patiently
from splitbrain.targets._protocols.tls import Untrusted
from splitbrain.targets.readiness import TRY_S_MAX
from splitbrain.targets.request_errors import Broken, NotSent, Refusal, Unanswered

_SILENT = f"no response within {TRY_S_MAX:g} s"

_TURNS_MAX, _TURN_S = 50, 0.02
"""How often a login to a server with few connections is tried, and the pause. The total is half the usual timeout."""


class RefusedSetting(Refusal):
    """The error of a statement in the option `session`."""


@dataclass(frozen=True, slots=True)
class Access:
    """The servers, and the login for them."""

    flavor: Flavor
    servers: Servers
    login: Login
    session: Sequence[str]
    entry: Entry = field(default_factory=Entry)

    def through(self, entry: Entry) -> Access:
        """Completes the login. The user's options take precedence."""
        tls = self.login.tls
        tls = replace(tls, wanted=entry.tls) if tls.wanted is None else tls
        login = replace(self.login, tls=tls, database=self.login.database or entry.database)
        return replace(self, login=login, entry=entry)

    def on_port(self, port: int) -> Access:
        return replace(self, servers=replace(self.servers, port_of=lambda _: port))

    async def connect(self, node: str) -> Session:
        """Logs in, and runs the user's `session` statements. Raises `Unanswered`."""
        session = await self._logged_in(node)
        try:
            if self.entry.inherits_transactions:
                await session.run("ROLLBACK")
            for statement in self.session:
                try:
                    await session.run(statement)
                except Refusal as refusal:
                    raise RefusedSetting(refusal.code, f"{statement}: {refusal.text}") from refusal
        except BaseException:
            session.close()
            raise
        return session

    async def _logged_in(self, node: str) -> Session:
        login = replace(self.login, tls=self.login.tls.to(node))
        log_in = partial(self.flavor.open, partial(self.servers.dial, node), login)
        for _ in range(_TURNS_MAX if self.entry.is_scarce else 0):
            with suppress(Unanswered):
                return await log_in()
            await asyncio.sleep(_TURN_S)
        return await log_in()

    async def enter(self, node: str) -> Session:
        """Like `connect`, with a time limit, and with errors for the user. Raises `NotSent`."""
        try:
            async with asyncio.timeout(TRY_S_MAX):
                return await self.connect(node)
        except Untrusted:
            raise
        except RefusedSetting as refusal:
            raise self.explained(refusal, f"{node} refuses", "check `session`") from refusal
        except Refusal as refusal:
            advice = "check `user`, `password`, `database` and `tls`"
            raise self.explained(refusal, f"{node} refuses the login of {self.login.user}:", advice) from refusal
        except CannotLogIn as problem:
            advice = "check `tls`" if isinstance(problem, NoTls) else "check `user` and `password`"
            raise Obstacle(f"{self.login.user} cannot log in to {node}: {problem}; {advice}") from problem
        except (Unanswered, TimeoutError) as problem:
            where = f"{node} on port {self.servers.port_of(node)}"
            raise NotSent(f"{where}: {str(problem) or _SILENT}; check `port` and `clients`") from problem

    async def enter_all(self) -> None:
        """Raises `NotSent` unless every node accepts the login.

        The error is an `Obstacle` only if all nodes have one, because a replica lacks the user until it has caught up.
        """
        problems = []
        for node in self.servers.nodes:
            try:
                (await self.enter(node)).close()
            except Untrusted:
                raise
            except NotSent as problem:
                problems.append(problem)
        if sum(isinstance(problem, Obstacle) for problem in problems) == len(self.servers.nodes):
            raise problems[0]
        if problems:
            raise NotSent(str(problems[0])) from problems[0].__cause__

    async def patiently[Result](self, attempt: Callable[[], Awaitable[Result]]) -> Result:
        """Repeats `attempt` until the system's `ready_timeout`; see `waiting.patiently`."""
        return await patiently(self.flavor.name, self.servers.system.ready_timeout_s, attempt)

    def explained(self, refusal: Refusal, what: str, advice: str) -> NotSent:
        kind = Obstacle if refusal in self.flavor.lasting else NotSent
        return kind(f"{what} {quoted(refusal)}; {advice}")

    def link(self, node: str) -> closing[Link]:
        return closing(Link(self, node))


class Link:
    """A connection for the statements that precede the load. It opens, and reopens, when a statement needs it."""

    def __init__(self, access: Access, node: str) -> None:
        self.node = node
        self._access = access
        self._session: Session | None = None

    async def run(self, statement: str) -> Answer:
        """Raises `Refusal` if the statement is refused, and another `Unanswered` error for any other failure."""
        if self._session is None or self._session.ended:
            self.close()
            self._session = await self._access.enter(self.node)
        try:
            async with asyncio.timeout(TRY_S_MAX):
                return await self._session.run(statement)
        except TimeoutError:
            raise Broken(f"{self.node}: {statement}: {_SILENT}") from None

    async def alone(self, statement: str) -> Answer:
        """Like `run`, as a transaction of its own, also on a server without autocommit."""
        try:
            answer = await self.run(statement)
        except Refusal:
            self.close()  # ends a failed transaction
            raise
        if answer.in_transaction:
            await self.run("COMMIT")
        return answer

    async def ask(self, statement: str) -> Answer | None:
        """Like `alone`, but returns None if the server refuses the statement for good."""
        try:
            return await self.alone(statement)
        except Refusal as refusal:
            if refusal in self._access.flavor.passing:
                raise NotSent(f"{self.node} answers {quoted(refusal)}") from refusal
            return None

    def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            session.close()


def quoted(refusal: Refusal) -> str:
    return f'"{refusal.text}" (error {refusal.code})'
