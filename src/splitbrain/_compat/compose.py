"""The function with which earlier releases resolved `extends` in compose files."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from splitbrain.harness.running.planning._reading import documents
from splitbrain.targets.compose import merging, normalizing, tree


def with_extends_resolved(
    document: documents.Document, read: Callable[[Path], documents.Document]
) -> documents.Document:
    """Returns a compose file whose services include the fields that they inherit."""

    def prepared(one: documents.Document) -> tree.Node:
        return normalizing.normalized(tree.tree_of(one), Path(one.file).absolute().parent, lambda _: None)

    root = merging.extended(prepared(document), lambda file: prepared(read(file)), tree.Budget())
    return tree.Sourced.of(root, document.file)
