"""Reads a node's own copy of the data, as the field `replica` of a target file describes."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts.cluster import Cluster, RunsCommands
from splitbrain.harness.contracts.errors import NodeError, Unsupported, UsageError
from splitbrain.harness.contracts.system import Command
from splitbrain.targets.program._node_access import NodeAccess
from splitbrain.targets.program.fields import Replica
from splitbrain.targets.program.result_paths import text_at

_TIMEOUT_S = 10.0
_OUTPUT_BYTES_MAX = 8000
"""Clusters keep only the end of a longer output, and the ends of equal copies may differ."""


async def copy_of(target: NodeAccess, field: Replica, cluster: Cluster, node: str) -> Mapping[str, str] | None:
    """See `harness.contracts.target.Replicated`."""
    if field.command is None:
        answer = await target.ask(cluster, node, str(field.request).removeprefix("GET "))
        text = text_at(answer, field.value) if answer and answer.status == 200 else None
        return None if text is None else _entries(text)
    if not isinstance(cluster, RunsCommands):
        raise Unsupported(f"cluster {cluster.name} cannot run the command of `replica` on its nodes")
    try:
        argv = target.command(field.command, cluster.place(node)).argv
        finished = await cluster.execute(node, Command(argv, timeout_s=_TIMEOUT_S))
    except NodeError:
        return None
    if not finished.status and len(finished.output.encode()) > _OUTPUT_BYTES_MAX:
        raise UsageError(
            f"replica: the command printed more than {_OUTPUT_BYTES_MAX:,} bytes on {node}: print a digest"
        )
    return None if finished.status else _entries(finished.output)


def _entries(text: str) -> dict[str, str]:
    """Parses a JSON object, a JSON list, or lines that each begin with a key. The order of the entries is ignored."""
    try:
        parsed = json.loads(text)
    except ValueError, RecursionError:
        parsed = None
    if isinstance(parsed, dict):
        return {key: _text(value) for key, value in parsed.items()}
    values = defaultdict[str, list[str]](list)
    for line in map(_text, parsed) if isinstance(parsed, list) else text.splitlines():
        key, *rest = [line] if isinstance(parsed, list) else line.split(maxsplit=1) or [""]
        values[key].append(rest[0].rstrip() if rest else "present")
    return {key: ", ".join(sorted(each)) for key, each in values.items() if key}


def _text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, sort_keys=True, ensure_ascii=False)
