"""The target option `scenario`, which names a pytest function and says how to execute it."""

from __future__ import annotations

from typing import Any

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from splitbrain.harness.contracts._validation import Duration
from splitbrain.harness.contracts.errors import PlanError

SCENARIO = "scenario"
"""The name of the option, and of the workload."""

SIMULATED_LIMIT_S = 2 * 3600.0
"""The default limit of a test on virtual time. It lets a test wait out a lease or a cache entry of an hour."""

REAL_LIMIT_S = 20 * 60.0
"""The default limit of a test in real time, where a hang must not block a CI job for hours."""


class Scenario(BaseModel):
    """A pytest function, and the settings of the pytest session that executes it.

    - `folder`: pytest's root directory. `config` is its configuration file, if any.
    - `file`, `test`: the two parts of the test's node ID, without the seed.
    - `nodes`: the number of nodes for which the test is written.
    - `limit`: the time that the test may take, not counting the time under the plan's faults.
    - `prepare`: the nemeses, written as in a plan, for which the cluster is prepared before it starts.
    - `env`, `plugins`, `python_path`: the environment variables, pytest plugins and module directories of the session.
    - `env_file`: a JSON file with further variables, for a run that must not store them.
    - `installed`: the entry points of the other plugins of the user's session, in their order.
    - `warnings`: the warning filters of the user's interpreter.
    - `parameters`: a digest of the value that each parameter must have, if a missing variable may change it.
    - `arguments`: further arguments for pytest. `options` are the values of the project's own command-line options.
    - `xfail`: whether each conditional `xfail` marker applied in the user's session.
    """

    model_config = ConfigDict(frozen=True, extra="forbid", defer_build=True)

    folder: str
    file: str
    test: str
    config: str | None = None
    nodes: int | None = Field(None, ge=1)
    limit: Duration | None = None
    prepare: list[Any] = []
    env: dict[str, str] = {}
    env_file: str | None = None
    plugins: list[str] = []
    installed: list[str] = []
    warnings: list[str] = []
    parameters: dict[str, int] = {}
    python_path: list[str] = []
    arguments: list[str] = []
    options: dict[str, Any] = {}
    xfail: list[bool] = []

    @classmethod
    def of(cls, raw: object) -> Scenario:
        """Validates the value of the option. Raises `PlanError`."""
        try:
            return cls.model_validate(raw)
        except ValidationError as problem:
            first = problem.errors()[0]
            where = ": ".join(map(str, (SCENARIO, *first["loc"])))
            raise PlanError(f"{where}: {first['msg']}; read {first['input']!r:.80}") from None

    def limit_s(self, *, is_simulated: bool) -> float:
        return self.limit or (SIMULATED_LIMIT_S if is_simulated else REAL_LIMIT_S)
