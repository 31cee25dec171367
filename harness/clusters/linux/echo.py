"""Round-trip times from a node to its peers, measured without involving the peers' services.

A peer's kernel immediately refuses a connection to a closed port, so the time until the refusal is one round trip. This
needs neither privileges nor a program such as ping.
"""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Sequence

from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.contracts.errors import ClusterError

PORT = 9
"""The `discard` port, which normally has no listener."""

ATTEMPTS = 3
"""The number of concurrent probes per peer. A lossy link may drop some, and only the fastest reply is used."""

_ATTEMPTS_MAX = 64
_ALL_SKIP = 1e-6
"""The accepted probability that every probe to a peer skips a delay."""

_PROGRAM = f"""
import json, select, socket, sys, time
wait, best, waiting = float(sys.argv[1]), {{}}, {{}}
attempts, choose = int(sys.argv[2]), {{"fastest": min, "slowest": max}}[sys.argv[3]]
poll = select.poll()
for address in sys.argv[4:]:
    for _ in range(attempts):
        made = socket.socket()
        made.setblocking(False)
        began = time.monotonic()
        try:
            made.connect_ex((address, {PORT}))
        except OSError:
            continue
        waiting[made.fileno()] = made, address, began
        poll.register(made, select.POLLOUT)
end = time.monotonic() + wait
while waiting and time.monotonic() < end:
    for number, _ in poll.poll(max(1, (end - time.monotonic()) * 1000)):
        made, address, began = waiting.pop(number)
        took = (time.monotonic() - began) * 1000
        poll.unregister(made)
        if made.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) in (0, 111):
            best[address] = choose(best.get(address, took), took)
print(json.dumps(best))
"""


def round_trips(
    node: ServiceNode, addresses: Sequence[str], wait_s: float, *, skipping: float = 0.0
) -> dict[str, float]:
    """Returns the round-trip time in milliseconds for each address that responds within `wait_s`. Raises
    `ClusterError`.

    `skipping` is the share of packets that skip the link's delay, which is how netem reorders them. If there are any,
    the result is the slowest of enough probes.
    """
    attempts = math.ceil(math.log(_ALL_SKIP, skipping)) if 0 < skipping < 1 else ATTEMPTS
    how = [str(wait_s), str(min(max(attempts, ATTEMPTS), _ATTEMPTS_MAX)), "slowest" if skipping else "fastest"]
    done = node.enter([sys.executable, "-I", "-S", "-c", _PROGRAM, *how, *addresses], b"", wait_s + 10)
    if done.code:
        raise ClusterError(f"cannot measure the round-trip time from {node.name}: {done.complaint}")
    found: dict[str, float] = json.loads(done.out)
    return {address: round(ms, 3) for address, ms in found.items()}
