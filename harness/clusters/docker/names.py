"""Names and labels of everything that splitbrain creates in Docker."""

from __future__ import annotations

from splitbrain.harness.clusters.linux.identity import Identity

LABEL = "splitbrain"
"""The label on every Docker object that splitbrain creates. The label's value is the kind of object, such as `node`,
`network`, `image` or `base`."""

RUN_LABEL = "splitbrain.run"
CONTROLLER_LABEL = "splitbrain.controller"
NODE_LABEL = "splitbrain.node"


def container(run: str, node: str) -> str:
    return f"splitbrain-{run}-{node}"


def network(run: str) -> str:
    return f"splitbrain-{run}"


def volume(run: str, name: str) -> str:
    return f"splitbrain-{run}-{name}"


def labels(kind: str, run: str, controller: Identity) -> dict[str, str]:
    return {LABEL: kind, RUN_LABEL: run, CONTROLLER_LABEL: str(controller)}
