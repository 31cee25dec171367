"""Restores the secrets in a stored history and its logs for the checkers, and masks them in the verdicts.

A verdict therefore never depends on the text of a secret, whether a run is judged for the first time or again later.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from itertools import starmap
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from splitbrain.harness.basics.errors import RecordingError
from splitbrain.harness.contracts.checker import Anomaly, Result
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.native import Recorder
from splitbrain.harness.secrets.masks import Masks, blocks, regular_files, rewrite
from splitbrain.harness.verdicts.judge import ClaimVerdict


def unmasked_history(stored: History, masks: Masks) -> History:
    """Returns the history as the system produced it."""
    if not _in_history(stored, masks):
        return stored
    return _rewritten(stored, lambda value, _field: masks.decode(value))


def masked_history(stored: History, masks: Masks) -> History:
    """Applies `Masks.hide_in_record` to a history. Returns the same object if that changes nothing."""
    is_masked = all(masks.hide_in_record(value, field) == value for op in stored for value, field in _contents(op))
    return stored if is_masked else _rewritten(stored, masks.hide_in_record)


def _contents(op: Operation) -> list[tuple[Any, str]]:
    """Returns the key, the value and the error, each with its field in a record. Only a client's are free text."""
    field = "value" if (op.process or 0) >= 0 else ""
    return [(op.key, field), (op.value, field), (op.error, "error")]


def _rewritten(stored: History, change: Callable[[Any, str], Any]) -> History:
    recorder = Recorder(None)
    for row, op in enumerate(stored):
        key, value, error = starmap(change, _contents(op))
        assert op.process is not None, "every recorded event has a process"
        if (invocation := stored.invocation(row)) is not None:
            recorder.complete(invocation, op.time, op.type, value, error, op.node)
        elif op.type == Type.INVOKE:
            recorder.invoke(op.time, op.process, op.f, key, value, op.node)
        else:
            recorder.event(op.time, op.process, op.type, op.f, key, value, op.node, error)
    recorder.close()
    return History(recorder.history())


@contextmanager
def unmasked_logs(stored: Path | None, masks: Masks) -> Iterator[Path | None]:
    """Yields a directory with the logs as the nodes wrote them. Raises `RecordingError`."""
    with ExitStack() as stack:
        original = stored
        try:
            if stored and _in_logs(stored, masks):
                original = Path(stack.enter_context(TemporaryDirectory(prefix="splitbrain-logs-")))
                for file in regular_files(stored):
                    (copy := original / file.relative_to(stored)).parent.mkdir(parents=True, exist_ok=True)
                    rewrite(file, copy, masks.decode)
        except OSError as problem:
            raise RecordingError(f"cannot restore the secrets in a copy of {stored}: {problem.strerror}") from problem
        yield original


def needs_variables(variables: Iterable[str], stored: History, stored_logs: Path) -> bool:
    """Returns whether a history or its logs have masks that only these variables can restore."""
    masks = Masks(dict.fromkeys(variables, ""))
    with suppress(OSError):
        return _in_history(stored, masks) or _in_logs(stored_logs, masks)
    return True


def _in_history(stored: History, masks: Masks) -> bool:
    """Returns whether a history contains any of the masks."""
    # In the JSON text of a value, the backslash of an escaped mask is doubled, which still matches.
    texts = (text for column in ("key", "value", "error") for text in stored.core.codes(column)[1])
    return bool(masks) and any(map(masks.has_masks, texts))


def _in_logs(stored: Path, masks: Masks) -> bool:
    """Returns whether a log contains any of the masks. Raises `OSError`."""
    return bool(masks) and any(masks.has_masks(block) for file in regular_files(stored) for block in blocks(file))


def masked_again[Verdict: (ClaimVerdict, Result)](verdict: Verdict, masks: Masks) -> Verdict:
    """Masks the secrets in a claim's verdict or a checker's result, which was reached on the original text."""

    def anomaly(one: Anomaly) -> Anomaly:
        message, key = masks.hide([one.message, one.key])
        return replace(one, message=message, key=key, details=masks.encode_record(one.details))

    if not masks:
        return verdict
    changes = {"why": masks.hide(verdict.why), "stats": masks.encode_record(verdict.stats)}
    if isinstance(verdict, ClaimVerdict):
        changes |= masks.encode_record({"expect": verdict.expect, "coverage": verdict.coverage})
        changes |= {"traceback": masks.hide(verdict.traceback)}
    return replace(verdict, anomalies=[anomaly(one) for one in verdict.anomalies], **changes)
