"""Traffic shaping of the packets that one node sends to its peers.

tc limits the rate. netem adds delay, jitter, duplication and reordering. If netem is missing or cannot apply a fault,
the `delays` daemon is used instead. Packet loss is injected at the receivers (see `inbound`).
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from typing import Any

from splitbrain.harness.clusters.linux import tc
from splitbrain.harness.clusters.linux.delays.started import Delays
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.undo import UndoLog, no_qdisc
from splitbrain.harness.contracts.cluster import Shape
from splitbrain.harness.contracts.errors import ClusterError


@dataclass(frozen=True, slots=True)
class Names:
    """The names of the kernel objects that a run creates on a node to shape traffic.

    `table` is the name of the nftables table for delays, and `owner` identifies that table's creator. `major` is the
    major number of the run's qdisc.
    """

    table: str
    owner: str
    major: int


class Egress:
    """The traffic shaper for one node's outgoing packets. It installs nothing on the node while no packet fault is
    active. Methods block."""

    def __init__(
        self, node: ServiceNode, names: Names, log: UndoLog | None = None, *, netem: Callable[[Shape], bool]
    ) -> None:
        """Creates the shaper without changing the node.

        Pass an undo log as `log` if the node is a machine that outlives the run. The delay daemon needs no undo step,
        because the daemon exits with this process. `netem` is a function that returns whether netem supports a given
        `Shape` (see `packets.netem_does`).
        """
        self._node = node
        self._log = log
        self._steps: dict[str, int] = {}
        self._names = names
        self._netem = netem
        self._devices: dict[str, list[str]] = {}
        self._delays: Delays | None = None
        self._past: Counter[str] = Counter()
        """The total packet counts of earlier qdiscs and delay daemons, which have since been replaced."""

    def reshape(self, shape: Shape, peers: Sequence[str]) -> dict[str, int]:
        """Applies `shape` to the packets sent to `peers`. Returns the packet counts since shaping began. `peers` must
        not change while shaping is active. Raises `ClusterError`."""
        netem = self._netem(shape)
        delaying = Shape() if netem else replace(shape, loss=0.0, rate_kbit=0.0)
        delayed = self._delay(delaying, peers)
        queued = self._shape_links(shape if netem else Shape(rate_kbit=shape.rate_kbit), peers, netem=netem)
        now = {**delayed, **queued}
        counted = {name: self._past[name] + now.get(name, 0) for name in self._past.keys() | now.keys()}
        if self._delays is None:
            self._past.update(delayed)
        if sum(self._counts().values()) < sum(queued.values()):  # a new kind of qdisc counts from zero
            self._past.update(queued)
        if self._delays is None and not self._devices:
            self._past.clear()
        return counted

    def read(self) -> dict[str, Any]:
        """Returns the traffic shaping that is in effect on the node.

        The result is read from the qdiscs of each device, or from the nftables table of the delay daemon. Raises
        `ClusterError`.
        """
        seen: dict[str, Any] = {}
        if self._devices:
            seen["shaped"] = {device: self._links(device) for device in self._devices}
        if self._delays is not None:
            # Listed as text, because nft 1.0.6 prints uninitialized memory as the JSON flags of an owned table.
            listing = self._node.enter(["nft", "list", "table", "ip", self._names.table])
            if listing.code:
                raise ClusterError(f"nft: {listing.complaint}")
            rules = [line for line in listing.out.decode("utf-8", "replace").splitlines() if self._names.owner in line]
            if not rules:
                raise ClusterError(f"the packet queue rule is missing on {self._node.name}")
            seen |= {"queueing_rules": len(rules), "delays_pid": self._delays.pid}
        return seen

    def close(self) -> None:
        """Stops the delay daemon, but leaves the qdiscs in place. They are removed by `reshape`, or when the node's
        network is removed."""
        if self._delays is not None:
            self._delays.stop()
            self._delays = None

    def _delay(self, shape: Shape, peers: Sequence[str]) -> dict[str, int]:
        wanted = shape != Shape()
        if self._delays is None:
            if not wanted:
                return {}
            self._delays = Delays(self._node.entering, self._names.table, self._names.owner, peers)
        try:
            return self._delays.reshape(shape)
        except ClusterError:
            # The table was removed with the daemon, so packets pass. The next shape starts a new daemon.
            self.close()
            if wanted:
                raise
            return {}
        finally:
            if not wanted:
                self.close()

    def _shape_links(self, shape: Shape, peers: Sequence[str], *, netem: bool) -> dict[str, int]:
        wanted = bool(shape.rate_kbit or (netem and tc.netem_options(shape)))
        if wanted and not self._devices:
            by_device: dict[str, list[str]] = {}
            for peer in peers:
                by_device.setdefault(self._device(peer), []).append(peer)
            for device, behind in by_device.items():
                kind, handle = tc.root(self._listing(device))
                if handle != "0:":
                    raise ClusterError(
                        f"{device} of {self._node.name} has a qdisc that splitbrain did not create: {kind} {handle}"
                    )
                if self._log is not None:
                    self._steps[device] = self._log.add(no_qdisc(device, self._names.major))
                self._devices[device] = behind
                self._tc(tc.create(device, self._names.major, behind))
        counted = self._counts()
        for device, behind in list(self._devices.items()):
            if wanted:
                self._tc(tc.reshape(device, self._names.major, len(behind), shape, netem=netem))
            else:
                if tc.root(self._listing(device))[1] == f"{self._names.major:x}:":
                    self._tc(tc.delete(device))
                del self._devices[device]
                if self._log is not None:
                    self._log.strike(self._steps.pop(device))
        return counted

    def _counts(self) -> dict[str, int]:
        """Returns the packet counters of the qdiscs on the shaped links, or an empty dict if no link is shaped."""
        counts = [tc.counts(self._listing(device), self._names.major) for device in self._devices]
        if not counts:
            return {}
        return {"queued_packets": sum(one.sent for one in counts), "overflowed_at_rate": sum(c.dropped for c in counts)}

    def _links(self, device: str) -> dict[str, Any]:
        """Returns the number of shaped links on a device, with their rate and qdisc as reported by the kernel."""
        done = self._node.enter(["tc", "class", "show", "dev", device])
        own = rf"class htb {self._names.major:x}:[0-9a-f]+ .*\brate (\S+)"
        rates = re.findall(own, done.out.decode("utf-8", "replace"))
        leaves = tc.leaves(self._listing(device), self._names.major)
        if not len(rates) == len(leaves) == len(self._devices[device]):
            raise ClusterError(
                f"tc lists {len(rates)} shaped links instead of {len(self._devices[device])} on {device}"
            )
        return {"links": len(rates), "rate": rates[0], "qdisc": leaves[0]}

    def _device(self, peer: str) -> str:
        done = self._node.enter(["ip", "-j", "route", "get", peer])
        with suppress(ValueError, LookupError):
            return str(json.loads(done.out)[0]["dev"])
        raise ClusterError(f"{self._node.name} has no route to {peer}: {done.complaint}")

    def _listing(self, device: str) -> str:
        done = self._node.enter(["tc", "-s", "-j", "qdisc", "show", "dev", device])
        if done.code:
            raise ClusterError(f"tc qdisc show dev {device}: {done.complaint}")
        return done.out.decode("utf-8", "replace")

    def _tc(self, commands: str) -> None:
        done = self._node.enter(["tc", "-batch", "-"], commands.encode())
        if done.code:
            raise ClusterError(f"tc on {self._node.name}: {done.complaint}")


def describe(shape: Shape) -> Mapping[str, float]:
    """Returns the non-zero fields of a shape, rounded to remove floating-point noise."""
    return {name: round(value, 9) for name, value in asdict(shape).items() if value}
