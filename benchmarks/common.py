"""Command-line parsing and measurement helpers shared by the benchmarks."""

import argparse
import json
import resource
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

SPLITBRAIN = (sys.executable, "-m", "splitbrain")


class Parser(argparse.ArgumentParser):
    """Parses a benchmark's command line. `--smoke` replaces option defaults with the values given in `smoke`."""

    def __init__(self, description: str | None, **smoke: Any) -> None:
        super().__init__(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
        self.add_argument("--smoke", action="store_true", help="run at the smallest size, as CI does")
        self._smoke = smoke

    def parse(self, arguments: Sequence[str] | None = None) -> argparse.Namespace:
        if self.parse_args(arguments).smoke:
            self.set_defaults(**self._smoke)
        return self.parse_args(arguments)


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a positive integer, got {text!r}")
    return int(text)


def one_of(*names: str) -> Callable[[str], str]:
    """Returns an argument type that accepts only `names`.

    Unlike argparse's `choices`, this type also works when a `nargs="*"` argument is given no values.
    """

    def check(text: str) -> str:
        if text not in names:
            raise argparse.ArgumentTypeError(f"expected one of {', '.join(names)}, got {text!r}")
        return text

    return check


def in_subprocess(function: Callable[..., Any], *arguments: Any) -> Any:
    """Calls a module-level function in a new process, to isolate its memory use. Arguments and result must be JSON."""
    module = function.__globals__["__spec__"].name
    call = f"{module}.{function.__name__}(*json.loads(sys.argv[1]))"
    script = f"import json, sys, {module}; print(json.dumps({call}))"
    return json.loads(subprocess.check_output([sys.executable, "-c", script, json.dumps(arguments)]))


def children_cpu_s() -> float:
    """Returns the CPU time of all child processes that have ended."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def resident_bytes(*, peak: bool = False) -> int:
    """Returns the current or peak resident memory of this process.

    `getrusage` is unsuitable here because the peak that it reports starts at the parent process's peak.
    """
    return int(Path("/proc/self/status").read_text().partition("VmHWM:" if peak else "VmRSS:")[2].split()[0]) * 1024


def reset_peak() -> int:
    """Resets the peak resident memory of this process to the current value, and returns that value in bytes."""
    Path("/proc/self/clear_refs").write_text("5")
    return resident_bytes()
