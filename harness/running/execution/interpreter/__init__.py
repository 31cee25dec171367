"""The interpreter, which executes a generator on client and nemesis workers and records the history.

One scheduler on one asyncio loop owns the generator and its context. The scheduler processes completions, polls the
generator, records the invocation, passes the invocation to a worker and updates the generator. The scheduler sleeps
while the generator is pending. Workers are long-lived tasks that call clients and record each completion when its
response arrives.

Failures are handled as follows:

- `Failed` is recorded as `fail`. `Indeterminate`, any other exception and a timeout are recorded as `info`. After
  `info`, the thread continues as process p + concurrency with a new client, and the old client is closed in the
  background.
- If a client cannot be opened, the operation fails with `{"type": "no-client", ...}`, because nothing was sent. The
  next operation tries again.
- A request that the generator reports as unserved (`harness.contracts._load.arrivals`) fails without reaching a worker.
- A client that raises `Unsupported` ends the run, because the client needs a capability that the cluster lacks.
- Timeouts apply even if a client ignores cancellation: the worker is replaced, and its late response is discarded.
- A client that returns an invalid completion causes a `HarnessError`, not a verdict on the target.
- Nemesis operations always complete as `info`, with the returned value, or with the exception in `error`.

Rejected alternatives: a task per operation costs 2 us more than a waiting task. A timer per operation is also slower
(see `deadlines`). A queue between the scheduler and the workers is unnecessary, because a worker has at most one
operation. Threads that poll the generator under a lock would consume random numbers in a nondeterministic order.

The interpreter reads time only through `now` and randomness only from `random`, and does not depend on hashes,
addresses or set order. On a deterministic event loop, a run is therefore deterministic.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from random import Random

from splitbrain.harness.contracts._abilities.changes import Signal
from splitbrain.harness.contracts._data_effects import EffectOf, effect_by_name
from splitbrain.harness.contracts.client import Client, SyncClient
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.generators import Liftable, lift
from splitbrain.harness.contracts.generators.context import Crew
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution._clients.stand_ins import StandIns
from splitbrain.harness.running.execution.interpreter.run_counters import Tally
from splitbrain.harness.running.execution.interpreter.scheduler import OperationRecorder, Scheduler
from splitbrain.harness.running.execution.interpreter.workers import Perform

__all__ = ["OperationRecorder", "Perform", "Tally", "interpret"]

SECOND_NS = 1_000_000_000


async def interpret(
    generator: Liftable,
    *,
    recorder: OperationRecorder,
    nodes: Sequence[str],
    concurrency: int,
    clients: Callable[[str], Client | SyncClient],
    now: Callable[[], int],
    random: Random,
    nemeses: Mapping[str, Perform] | None = None,
    timeout_ns: int = 2 * SECOND_NS,
    nemesis_timeout_ns: int = 120 * SECOND_NS,
    close_timeout_ns: int = 5 * SECOND_NS,
    processes: Sequence[int] | None = None,
    on_event: Callable[[Operation], None] | None = None,
    tally: Tally | None = None,
    latest_ns: Callable[[], int] | None = None,
    findings: Signal | None = None,
    stand_ins: StandIns | None = None,
    servers: Collection[str] = (),
    effect_of: EffectOf = effect_by_name,
) -> Tally:
    """Executes `generator` until it is exhausted and every operation is complete.

    - `nodes`, `concurrency`: client thread i uses `nodes[i % len(nodes)]`. Each process gets its own client from
      `clients(node)`, opened at its first operation.
    - `servers`: further nodes that a client's attribute `server` may name.
    - `now`: the monotonic clock of the history and the generator, in nanoseconds. This clock must advance with the
      loop's clock.
    - `nemeses`: the nemeses by name. Nemesis j is process -1 - j, and receives the operations of `nemesis(j or name,
      ...)`.
    - `timeout_ns`, `nemesis_timeout_ns`: the time limits from invocation to completion.
    - `close_timeout_ns`: the time limit for closing one client.
    - `processes`: the initial process of each client thread. To continue a history, pass the previous
      `Tally.processes`.
    - `on_event`: a callback that receives each recorded event. The callback must return quickly.
    - `tally`: the counters to update and return. Pass a `Tally` to be able to read the counters after an exception.
    - `latest_ns`: returns the time of the latest event in the history. If given, an operation that has a `time` is
      recorded at that time even if it starts late, but never before the latest event.
    - `findings`: a signal at which a waiting generator is polled again.
    - `stand_ins`: receives the clients' events. The generator may give operations to the processes that it offers.
    - `effect_of`: tells the generator what a client's invocation does to the data.

    Raises `HarnessError` if a client returns an invalid completion, the generator violates its protocol, or the history
    cannot be written (`RecordingError`). On every exit, including cancellation, clients are closed and open operations
    are completed as `info` with the error `{"type": "cancelled"}`.
    """
    if concurrency and not nodes:
        raise UsageError("the clients have no node to connect to")
    performers = dict(nemeses or {})
    tally = tally if tally is not None else Tally()
    scheduler = Scheduler(
        lift(generator),
        crew=replace(Crew.of(concurrency, performers, processes), effect_of=effect_of),
        journal=recorder,
        nodes=nodes,
        servers=servers,
        clients=clients,
        nemeses=performers,
        now=now,
        random=random,
        timeout_ns=timeout_ns,
        nemesis_timeout_ns=nemesis_timeout_ns,
        close_timeout_ns=close_timeout_ns,
        on_event=on_event,
        tally=tally,
        latest_ns=latest_ns,
        stand_ins=stand_ins,
    )
    if findings:
        findings.listen(scheduler.wake_up)
    await scheduler.run()
    return tally
