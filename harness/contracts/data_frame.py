"""Conversion of a history to a pandas data frame. pandas is imported on first use."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any, Protocol

from splitbrain.harness.contracts.operation import Type

if TYPE_CHECKING:
    import pandas

    from splitbrain.harness import _core

_TYPES = [type.label for type in Type]


class _Columns(Protocol):
    core: _core.History

    def column(self, name: str) -> memoryview[int]: ...


def data_frame(history: _Columns) -> pandas.DataFrame:
    """Converts a history to a data frame with one row per event (see `History.to_pandas`)."""
    import numpy as np
    import pandas as pd

    def category(name: str) -> Any:
        codes, texts = history.core.codes(name)
        return pd.Categorical.from_codes(np.asarray(codes), pd.Index(texts, dtype=object))

    def parsed(name: str) -> Any:
        codes, texts = history.core.codes(name)
        values = np.empty(len(texts) + 1, dtype=object)
        for place, text in enumerate(texts):
            values[place] = json.loads(text)
        return values[np.asarray(codes)]

    return pd.DataFrame(
        {
            "time": np.asarray(history.column("time")),
            "process": np.asarray(history.column("process")),
            "type": pd.Categorical.from_codes(np.asarray(history.column("type")), pd.Index(_TYPES, dtype=object)),
            "f": category("f"),
            "key": category("key"),
            "value": parsed("value"),
            "node": category("node"),
            "error": parsed("error"),
        },
        index=pd.Index(np.asarray(history.column("index")), name="index"),
    )
