"""The processes of simulated programs: their starts, exits, signals and faults."""

import asyncio
import re
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.basics.errors import ClusterError, NodeError, check_nodes
from splitbrain.harness.basics.text import status_in_words
from splitbrain.harness.clusters.linux import node_output
from splitbrain.harness.clusters.linux.node import LEFTOVERS_S, dial, user_of
from splitbrain.harness.clusters.programs.children import Child, victim
from splitbrain.harness.clusters.programs.configuration import PATH, Node, View, launch
from splitbrain.harness.clusters.programs.supervisor import Control
from splitbrain.harness.clusters.programs.triggers import SimulatedTriggers
from splitbrain.harness.contracts import cluster as contracts
from splitbrain.harness.contracts.abilities import PROBE_PRIORITY
from splitbrain.harness.contracts.system import KILLED, Daemon, Exit
from splitbrain.harness.history.faults import Evidence, Status

# Process faults for simulated programs. The evidence for a fault is the node state that the supervisor reports after
# the change.

RUNNING, PAUSED, STOPPED = "running", "paused", "stopped"

START_S_MAX = 30.0
"""The virtual time within which a node must accept connections."""

START_SYNCS = 3000
"""The start timeout must be long enough for this many syncs, because creating a database can take a thousand syncs. If
syncs are slow, the timeout is extended accordingly."""

POLL_S = 0.01
POLL_SHARE = 0.05
"""While a node is slow to start, the delay between polls is this fraction of the time already spent waiting."""

ACCEPT_S_MAX = 1.0


class Processes(contracts.Processes):
    """The capability to start, kill, pause and resume simulated programs.

    The cluster's `create` sets `nodes`, `path`, `view` and `free_addresses`. `allowed_failure(node)` returns a reason
    if a fault may keep the node from starting, and None otherwise. `sync_s` is the longest duration of a sync.
    `new_addresses` has the nodes that were moved.
    """

    def __init__(self, control: Control, sync_s: float = 0) -> None:
        self._control = control
        self._start_s = max(START_S_MAX, START_SYNCS * sync_s)
        self.allowed_failure: Callable[[str], str | None] = lambda node: None
        self.nodes: Mapping[str, Node] = {}
        self.triggers = SimulatedTriggers(control)
        self.path = PATH
        self.view = View()
        self.now: Callable[[], int] = time.monotonic_ns
        self.free_addresses: Iterator[str] = iter(())
        self.new_addresses: dict[str, str] = {}
        self._former_addresses: dict[str, list[str]] = {}
        self._with_held_thread: set[str] = set()
        self._kills: Counter[str] = Counter()
        self._starts: Counter[str] = Counter()
        self._launching: set[str] = set()
        self._with_leftovers: set[str] = set()
        self._started: dict[str, tuple[Node, Daemon]] = {}
        self._exits: list[Exit] = []
        # An exit thus has the time at which the supervisor logs it, and not that of the next poll.
        control.subscription.changes.state.listen(self._collect_exits)

    def killed(self, node: str) -> None:
        """Records that a fault killed the node, so that a start in progress is not reported as a failure."""
        self._kills[node] += 1
        self._collect_exits(killed=node)
        self._control.subscription.changes.state.fire()  # a planned stop ends the node's commands before they exit

    def kills(self, node: str) -> int:
        return self._kills[node]

    def exits(self, since: int) -> Sequence[Exit]:
        self._collect_exits()
        return self._exits[since:]

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Kills all processes of the nodes immediately."""
        evidence = self._change("kill", nodes, allowed=(RUNNING, PAUSED), wanted=STOPPED)
        self._with_leftovers.difference_update(nodes)
        return evidence

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        [named] = self._named([node])
        if (state := self.states()[node]) != RUNNING:
            return Evidence(Status.SKIPPED, why=f"the node was {state}")
        self._collect_exits()
        programs = [named.program(daemon) for daemon in named.daemons]
        self._started = {name: one for name, one in self._started.items() if name not in programs}
        self.killed(node)
        return await signalled(self._control, node, programs, number, wait_s, main_only=main_only)

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        [named] = self._named([node])
        self._collect_exits()
        self.nodes = {**self.nodes, node: replace(named, daemons=daemons)}
        return named.daemons

    async def kill_one(self, node: str, seed: int, wait_s: float, *, resumes: bool = False) -> Evidence:
        children = self._children(node)
        killed = victim(children, seed, is_aimed=resumes or self.triggers.holds(node)) if children else None
        if killed:
            self._control.ask("kill", node=node, serial=killed.serial)
        if resumes:
            await self.resume([node])
        if killed is None:
            return Evidence(Status.SKIPPED, why="the node had no child process")
        measured = {"program": killed.program, "pid": killed.pid}
        successor = await self._successor(node, killed, {child.serial for child in children}, wait_s)
        return Evidence(Status.APPLIED, measured | ({"successor_pid": successor.pid} if successor else {}))

    async def _successor(self, node: str, killed: Child, known: Collection[int], wait_s: float) -> Child | None:
        """Waits for the process that replaces one that has just been killed. It is not among the `known` ones.

        A replacement counts even if it never listens. A restart of the node would cure whatever it is waiting for.
        """
        killed_ns, seen_ns, successor = self.now(), dict[int, int](), None

        def has_lasted(child: Child) -> bool:
            since_ns = seen_ns.setdefault(child.serial, self.now())
            return self.now() - since_ns >= child.trial_ns(since_ns - killed_ns)

        while self.now() < killed_ns + wait_s * 1e9:
            await asyncio.sleep(POLL_S)
            if self.states()[node] == STOPPED:
                return None
            new = (child for child in self._children(node) if child.serial not in known and child.succeeds(killed))
            successor = next(filter(has_lasted, new), None)
            if successor and await _listens(self.nodes[node]):
                break
        return successor

    def _children(self, node: str) -> list[Child]:
        return [Child(**child) for child in self._control.ask("children", node=node)]

    async def why_immovable(self, node: str) -> str | None:
        callers = self._control.ask("callers", node=node)
        if callers["by_address"]:
            return f"{callers['by_address'][0]} has called it without looking up its name"
        return None if callers["by_name"] else "no other node has looked up its name"

    async def move(self, node: str) -> Evidence:
        former = self.new_addresses.get(node, self.nodes[node].address)
        if (address := next(self.free_addresses, None)) is None:
            raise ClusterError(f"the subnet has no new address left for {node}")
        self.new_addresses[node] = self._control.ask("move", node=node, address=address)
        self._former_addresses.setdefault(node, []).append(former)
        return Evidence(Status.APPLIED, {"former_address": former, "address": self.new_addresses[node]})

    def _with_new_address(self, node: str, text: str) -> str:
        """Replaces a moved node's former addresses in a word of its own command line or environment."""
        for former in self._former_addresses.get(node, ()):
            text = re.sub(rf"(?<![\d.]){re.escape(former)}(?!\d)", self.new_addresses[node], text)
        return text

    async def hold_thread(self, nodes: Sequence[str], seed: int, wait_s: float) -> Mapping[str, Evidence]:
        evidence = dict.fromkeys(nodes, Evidence(Status.SKIPPED, why="another fault holds a thread of this node"))
        armed = [node for node in check_nodes(self.nodes, nodes) if self._control.ask("hold-arm", node=node, seed=seed)]
        evidence |= dict.fromkeys(armed, Evidence(Status.SKIPPED, why="the node made no file call of a recovery"))
        held, deadline_ns = None, self.now() + wait_s * 1e9
        try:
            while self.now() < deadline_ns:
                await asyncio.sleep(POLL_S)
                for node in armed:
                    if call := self._control.ask("hold-hit", node=node):
                        held = node
                        self._with_held_thread.add(node)
                        return evidence | {node: Evidence(Status.APPLIED, call)}
            return evidence
        finally:
            for node in armed:
                if node != held:
                    self._control.ask("hold-release", node=node)

    async def release_thread(self, node: str) -> Evidence:
        self._with_held_thread.discard(node)
        call = self._control.ask("hold-release", node=node)
        return Evidence(Status.APPLIED, call) if call else Evidence(Status.SKIPPED, why="no thread was held")

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Suspends running nodes, preserving their state."""
        return self._change("pause", nodes, allowed=(RUNNING,), wanted=PAUSED)

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        return self._change("resume", nodes, allowed=(PAUSED,), wanted=RUNNING)

    async def alive(self) -> Mapping[str, bool]:
        """See `harness.contracts.cluster.Processes`."""
        states = self.states()
        return {name: states[name] != STOPPED for name in self.nodes}

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Starts the stopped nodes and waits until every program accepts connections.

        Raises `NodeError` if a node fails to start, unless `allowed_failure` returns a reason for that node. The error
        is raised only after every node has been tried.
        """
        evidence: dict[str, Evidence] = {}
        starting: list[Node] = []
        for node in self._named(nodes):
            self._end_leftovers(node.name)
            state = self.states()[node.name]
            if node.name in self._launching:
                evidence[node.name] = Evidence(Status.SKIPPED, why="the node was starting")
            elif state == STOPPED:
                starting.append(node)
            else:
                evidence[node.name] = Evidence(Status.SKIPPED, why=f"the node was {state}")
        # The launches begin in the loop's next iteration. Until then, another call would find the nodes stopped.
        names = {node.name for node in starting}
        self._launching |= names
        asyncio.get_running_loop().call_soon(self._launching.difference_update, names)
        results = await asyncio.gather(*map(self._start, starting), return_exceptions=True)
        if unexpected := [one for one in results if isinstance(one, BaseException) and not isinstance(one, NodeError)]:
            raise unexpected[0]
        if failures := [str(one) for one in results if isinstance(one, NodeError)]:
            raise NodeError("\n".join(failures))
        return evidence | {
            node.name: one for node, one in zip(starting, results, strict=True) if isinstance(one, Evidence)
        }

    def description(self, node: Node, daemon: Daemon) -> dict[str, Any]:
        """Returns the fields of the supervisor command that starts a daemon."""
        fields = launch(node, daemon, self.path, self.view)
        fields["argv"] = [self._with_new_address(node.name, word) for word in fields["argv"]]
        fields["env"] = {name: self._with_new_address(node.name, value) for name, value in fields["env"].items()}
        self._starts[node.name] += 1
        fields["env"] |= node_output.sdk_variables(
            self.view.inside(str(node.sdk)), daemon.name, self._starts[node.name]
        )
        user = user_of(daemon)
        return {
            "node": node.name,
            "name": node.program(daemon),
            **fields,
            "log": str(node.log(daemon)),
            "log_name": node.log(daemon).name,
            **({"user": user[0], "group": user[1]} if user else {}),
            **({"forwarded": True} if node.described.is_on_host else {}),
        }

    def states(self) -> Mapping[str, str]:
        """Returns each node's state: `running`, `paused` or `stopped`."""
        states: Mapping[str, str] = self._control.ask("state")
        return states

    def _change(self, verb: str, nodes: Sequence[str], *, allowed: Sequence[str], wanted: str) -> dict[str, Evidence]:
        evidence: dict[str, Evidence] = {}
        for node in self._named(nodes):
            state = self.states()[node.name]
            if state not in allowed:
                why = "the node was not running" if state == STOPPED else f"the node was {state}"
                evidence[node.name] = Evidence(Status.SKIPPED, why=why)
                continue
            answer = self._control.ask(verb, node=node.name) or {}
            if wanted == STOPPED:
                self.killed(node.name)
            evidence[node.name] = self._read(node, wanted, {f"{name}_processes": n for name, n in answer.items()})
        return evidence

    def _read(self, node: Node, wanted: str, measured: Mapping[str, Any]) -> Evidence:
        state = self.states()[node.name]
        status = Status.APPLIED if state == wanted else Status.INDETERMINATE
        return Evidence(status, {"state": state, **measured}, "" if state == wanted else f"the node is {state}")

    async def _start(self, node: Node) -> Evidence:
        began_s = asyncio.get_running_loop().time()
        kills = self._kills[node.name]
        self._collect_exits()
        for daemon in node.daemons:
            node.write_files({name: self.view.inside(text) for name, text in daemon.files.items()})
            description = self.description(node, daemon)
            if node.described.container is None and not description["argv"][0].startswith("/"):
                raise NodeError(f"{node.name} cannot start: there is no program {daemon.argv[0]} in its PATH")
            self._control.ask("start", **description)
            self._started[node.program(daemon)] = node, daemon
        if all(daemon.port is None for daemon in node.daemons):
            await asyncio.sleep(POLL_S)  # the supervisor launches the programs while the harness waits
        why = await self._failure(node, began_s, lambda: self._kills[node.name] > kills)
        if why and (allowed := self.allowed_failure(node.name)):
            state = {"state": self.states()[node.name]}
            return Evidence(Status.INDETERMINATE, state, f"{allowed}, and it does not start: {why}")
        if why:
            raise NodeError(node_output.with_log(f"{node.name} {why}", node.log_tail()))
        took_ms = (asyncio.get_running_loop().time() - began_s) * 1000
        measured = {"start_ms": round(took_ms, 3)}
        has_ports = any(daemon.port is not None for daemon in node.daemons)
        if not has_ports and self._kills[node.name] == kills and self.states()[node.name] == STOPPED:
            return Evidence(Status.APPLIED, {"state": "exited", **measured})  # `exits` reports the exit
        return self._read(node, RUNNING, measured)

    async def _failure(self, node: Node, began_s: float, disturbed: Callable[[], bool]) -> str:
        """Waits for a node to start. If the start fails, returns the reason.

        Returns an empty string if the start succeeds, and also if a fault interrupts the start.
        """
        waiting = [daemon.port for daemon in node.daemons if daemon.port is not None]
        limit_s = node.described.start_timeout_s or self._start_s
        while True:
            while waiting and await _accepts(node.address, waiting[0]):
                del waiting[0]
            if not waiting or disturbed() or self.states()[node.name] == PAUSED or self.triggers.holds(node.name):
                return ""
            if node.name in self._with_held_thread:
                return ""
            if ended := self._ended(node):
                return f"crashed at start: {ended}"
            waited_s = asyncio.get_running_loop().time() - began_s
            if waited_s >= limit_s:
                return f"does not answer on port {waiting[0]} of its address, {node.address}, after {limit_s:g} s"
            await asyncio.sleep(max(POLL_S, waited_s * POLL_SHARE))

    def _ended(self, node: Node) -> str:
        """Returns a description of how one of the node's programs exited, or an empty string if none has exited. If
        several have exited, the first in `node.daemons` is described."""
        programs = self._control.ask("programs")
        ended = {one["name"]: one["status"] for one in programs if not one["alive"]}
        for daemon in node.daemons:
            name = node.program(daemon)
            if name in ended:
                return f"{daemon.name} ended with {status_in_words(ended[name])}"
        return ""

    def _collect_exits(self, killed: str | None = None) -> None:
        """Records the programs that have exited by themselves. `killed` names the node that was just killed, if any."""
        if not self._started:
            return
        for program in self._control.ask("programs"):
            if program["alive"] or program["name"] not in self._started:
                continue
            (node, daemon), status = self._started[program["name"]], program["status"]
            # A program that moves to the background exits with 0, and its node keeps running.
            may_have_forked = status == 0 and len(node.daemons) == 1 and node.described.container is None
            if may_have_forked and daemon.port is not None and node.name == killed:
                status = KILLED
            elif may_have_forked and daemon.port is not None and self.states()[node.name] != STOPPED:
                continue
            del self._started[program["name"]]
            if node.name != killed or status != KILLED:
                log = node_output.log_tail(node.log(daemon))
                self._exits.append(Exit(node.name, daemon.name, status, log, self.now()))
                if status != 0 and self._has_only_leftovers(node):
                    self._with_leftovers.add(node.name)
                    asyncio.get_running_loop().call_later(LEFTOVERS_S, self._end_leftovers, node.name)

    def _has_only_leftovers(self, node: Node) -> bool:
        """Returns whether processes have outlived all programs of a node. They would keep it from being restarted."""
        has_program = any(node.program(daemon) in self._started for daemon in node.daemons)
        return not has_program and self.states()[node.name] != STOPPED

    def _end_leftovers(self, node: str) -> None:
        """Kills those processes, if there are any and no fault has paused them. The node's commands go on."""
        if node not in self._with_leftovers:
            return
        if self.states()[node] == PAUSED:
            asyncio.get_running_loop().call_later(LEFTOVERS_S, self._end_leftovers, node)
            return
        self._with_leftovers.remove(node)
        for child in self._children(node):  # none can fork meanwhile, because the harness keeps its turn
            self._control.ask("kill", node=node, serial=child.serial)

    def _named(self, nodes: Sequence[str]) -> list[Node]:
        return [self.nodes[node] for node in check_nodes(self.nodes, nodes)]


async def _accepts(address: str, port: int) -> bool:
    try:
        async with asyncio.timeout(ACCEPT_S_MAX):
            (await dial(address, port, priority=PROBE_PRIORITY)).close()
    except ConnectionError, TimeoutError:
        return False
    return True


async def _listens(node: Node) -> bool:
    """Returns whether none of a node's ports refuses a connection. A server that hangs may have a full backlog."""
    for port in filter(None, (daemon.port for daemon in node.daemons)):
        try:
            async with asyncio.timeout(ACCEPT_S_MAX):
                (await dial(node.address, port, priority=PROBE_PRIORITY)).close()
        except ConnectionError:
            return False
        except TimeoutError:
            continue
    return True


# Asks the programs of a simulated node to exit.

_POLL_S, _POLL_SHARE = 0.002, 0.1


async def signalled(
    control: Control, node: str, programs: Collection[str], number: int, wait_s: float, *, main_only: bool
) -> Evidence:
    """Signals a running node, and waits until its `programs` have exited."""
    now = asyncio.get_running_loop().time
    began_s, count = now(), control.ask("signal", node=node, number=number, main_only=main_only)["signalled"]
    while True:
        await asyncio.sleep(max(_POLL_S, min((now() - began_s) * _POLL_SHARE, began_s + wait_s - now())))
        latest = {one["name"]: one for one in control.ask("programs") if one["name"] in programs}.values()
        exited = not any(one["alive"] for one in latest) and (main_only or control.ask("state")[node] == "stopped")
        if exited or now() - began_s >= wait_s:
            measured = {"signalled_processes": count, "exited": exited, "stop_ms": round((now() - began_s) * 1000, 3)}
            statuses = [one["status"] for one in latest if not one["alive"]]
            return Evidence(Status.APPLIED, measured | ({"exit_status": max(statuses)} if statuses else {}))
