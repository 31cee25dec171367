"""The tracer's process. It answers each line `[method, argument...]` of JSON, and exits at the end of its input."""

from __future__ import annotations

import json
import os
import resource
import select
import signal
import sys

from splitbrain.harness.clusters.linux._clocks.tracer import Tracer


def main() -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))  # each traced process takes one
    woken, wake = os.pipe2(os.O_NONBLOCK)
    signal.signal(signal.SIGCHLD, lambda number, frame: None)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGCHLD})
    signal.set_wakeup_fd(wake, warn_on_full_buffer=False)
    tracer = Tracer()
    while True:
        ready, _, _ = select.select([woken, sys.stdin], [], [])
        if woken in ready:
            os.read(woken, 4096)
        tracer.serve_threads()
        if sys.stdin in ready:
            line = sys.stdin.readline()
            if not line:
                return
            method, *arguments = json.loads(line)
            sys.stdout.write(json.dumps(getattr(tracer, method)(*arguments)) + "\n")
            sys.stdout.flush()


if __name__ == "__main__":
    main()
