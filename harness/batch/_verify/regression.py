"""Adds a failure to a claims file, so that the gate keeps running the variations of its plan."""

from __future__ import annotations

import os
import re
from itertools import count
from pathlib import Path
from typing import Any

import yaml

from splitbrain.harness.batch._gate import claims_file
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.contracts import files
from splitbrain.harness.contracts._synonyms import SYNONYMS
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.errors import SplitbrainError, UsageError
from splitbrain.harness.running.planning._reading import documents
from splitbrain.harness.running.planning._reading.spellings import name_and_options, written
from splitbrain.harness.running.planning._resolving.factories import needed_nodes
from splitbrain.harness.running.planning._script.layout import plan_text
from splitbrain.harness.running.planning._secrets import secret_references
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.planning.plan import Plan

_FOLDER = "regressions"
_OF_THE_CLAIM = {"target", "names", "load_seed", "branch"}
"""The fields that the stored plan omits, because the claim or the variation sets them."""


def add(file: Path, failure: KnownFailure, plan: Plan, target: Any, seeds: int) -> str:
    """Appends a claim to a claims file, which may be new, and stores its plan beside it. Returns the claim's id.

    `target` is written as in a plan; a file name is relative to the working directory. The other expectations of `plan`
    must hold too. The rest of the file is kept as it is. Raises `UsageError`, and then changes nothing.
    """
    known = {case.claim for case in claims_file.load(file)} if file.exists() else set()
    stem = "regression-" + re.sub(r"[^a-z0-9]+", "-", (failure.subject or failure.claim).lower())[:48].strip("-")
    names = (stem if number == 1 else f"{stem}-{number}" for number in count(1))
    id = next(name for name in names if name not in known and not (file.parent / _FOLDER / f"{name}.yaml").exists())
    word, options = name_and_options(target)
    if target_files.is_file(word) or "/" in word:
        word = os.path.join(os.curdir, os.path.relpath(word, file.parent))  # noqa: PTH118 - Path drops the "./"
        target = written(word, options)
    stored = Path(_FOLDER, f"{id}.yaml")
    claim = {"id": id, "target": secret_references.pinned(target, {}), "plan": str(stored)}
    claim["expect"] = _expectation(failure)
    claim |= {"subject": failure.subject} if failure.subject else {}
    claim |= {"test": failure.cause} if failure.is_test else {}
    claim["seeds"] = seeds
    (file.parent / _FOLDER).mkdir(parents=True, exist_ok=True)
    draft = file.with_name(f".{file.name}.part")
    try:
        files.write(file.parent / stored, _text(failure, plan))
        files.write(draft, _with_claim(documents.read_text(file) if file.exists() else None, claim))
        claims_file.load(draft)
        files.write(file, draft.read_text(encoding="utf-8"))
    except SplitbrainError as problem:
        (file.parent / stored).unlink(missing_ok=True)
        raise UsageError(f"cannot add the claim to {file}: {str(problem).replace(str(draft), str(file))}") from None
    finally:
        draft.unlink(missing_ok=True)
    return id


def _expectation(failure: KnownFailure) -> Any:
    if not failure.must_be_reached:
        return failure.expect
    expect = Expectation.parse(failure.expect)
    return {expect.name: {**expect.options, "must_reach": failure.subject}}


def _text(failure: KnownFailure, plan: Plan) -> str:
    """Returns the contents of the stored plan."""
    others = [expect for expect in plan.expect if expect != failure.expect]
    plan = plan.model_copy(update={"expect": others})
    stated = {"workload", "nodes", "concurrency", "arrivals"}  # their defaults depend on the target or the claim
    fields = plan.model_dump(include=stated) | plan.model_dump(exclude_defaults=True)
    omitted = _OF_THE_CLAIM | ({"nodes"} if needed_nodes(plan.target) else set())  # a service may be added
    return plan_text({name: value for name, value in fields.items() if name not in omitted})


def _with_claim(text: str | None, claim: dict[str, Any]) -> str:
    """Inserts a claim before the first one. The end of a block list is hard to tell from the comments that follow."""
    entry = yaml.safe_dump(claim, default_flow_style=True, sort_keys=False, width=1 << 30).strip()
    if text is None:
        return f"claims:\n  - {entry}\n"
    root: Any = yaml.compose(text, yaml.SafeLoader)
    claims = next(value for key, value in root.value if key.value in ("claims", *SYNONYMS["claims"]))
    if not isinstance(claims, yaml.SequenceNode):
        raise UsageError("--add-to needs a file whose claims are a list: write `claims: [...]`")
    at, column = claims.start_mark.index, claims.start_mark.column
    if claims.flow_style:
        return f"{text[: at + 1]}{entry}, {text[at + 1 :]}"
    return f"{text[:at]}- {entry}\n{' ' * column}{text[at:]}"
