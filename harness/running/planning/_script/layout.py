"""Writes the fields of a plan as YAML, with one line for each entry of the script."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import yaml

from splitbrain.harness.running.planning._secrets import secret_references


class _Line(dict[str, Any]):
    """A mapping that is written in flow style."""


class _Dumper(yaml.SafeDumper):
    pass


def _represent_line(dumper: yaml.SafeDumper, line: _Line) -> yaml.Node:
    return dumper.represent_mapping("tag:yaml.org,2002:map", line, flow_style=True)


_Dumper.add_representer(_Line, _represent_line)


def plan_text(fields: Mapping[str, Any]) -> str:
    """Returns the fields as YAML, without the pins of their secrets."""
    fields = secret_references.pinned(fields, {})
    lines = {"script": list(map(_Line, fields["script"]))} if "script" in fields else {}
    return yaml.dump({**fields, **lines}, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=1 << 30)
