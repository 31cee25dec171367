"""Executes a program inside a node's file system, without needing a shell there. A sidecar runs this file as a script.

The only argument is a JSON object with `root`, `directory`, `user` (a user and a group ID), `groups`, `argv` and `env`.
"""

import json
import os
import signal
import sys
import warnings  # noqa: F401 - `execvpe` imports this, which fails once the root has changed


def main() -> int:
    """Replaces this process with the program. On failure, returns the exit status that a shell would report."""
    request = json.loads(sys.argv[1])
    for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and the program would inherit that
        signal.signal(ignored, signal.SIG_DFL)
    try:
        os.chroot(request["root"])
        os.chdir(request["directory"])
        os.setgroups(request["groups"])
        os.setgid(request["user"][1])
        os.setuid(request["user"][0])
        os.execvpe(request["argv"][0], request["argv"], request["env"])
    except OSError as problem:
        sys.stderr.write(f"cannot execute {request['argv'][0]}: {problem.strerror}\n")
        return 127 if isinstance(problem, FileNotFoundError) else 126


if __name__ == "__main__":
    sys.exit(main())
