"""The page of a gate. A stored document is untrusted, so the paths of its runs are looked up in a `Store`."""

from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from splitbrain.harness.documents.gate import GateDocument
from splitbrain.harness.gate.outline import outline
from splitbrain.reports.outline import page
from splitbrain.reports.serve.links import report_path
from splitbrain.reports.serve.store import Missing, RunName, Store


def gate_page(document: GateDocument, runs_root: Path) -> str:
    """Returns the page for a file in `runs_root`. Its links are relative, so that the directory can be moved."""
    store = Store(runs_root)

    def address_of(path: str, smallest: str) -> str:
        run = saved_run(store, path)
        parts = report_path(run, smallest) if run else []
        return f"./{quote('/'.join(parts))}" if parts and store.has(*parts) else ""

    return page(outline(document), address_of)


def saved_run(store: Store, path: str) -> RunName | None:
    """Finds a run by the path that it had during its command. The runs directory may have been moved since."""
    with suppress(Missing, ValueError):
        name = RunName.of("/".join(path.replace("\\", "/").rstrip("/").rsplit("/", 2)[-2:]))
        with store.folder(name.target, name.run):
            return name
    return None
