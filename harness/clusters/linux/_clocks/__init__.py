"""Wall clocks of real nodes, which share one kernel and therefore one true clock.

In a run with clock faults, a *tracer* process follows each node's processes with ptrace:

- Programs read the time through the vDSO, which the tracer patches after each `execve` (`vdso`). Reads do not stop.
- A seccomp filter stops the few system calls that carry a wall-clock time (`calls`), and the tracer converts that time
  (`translation`). When the clock changes, the tracer restarts the waits and sets the `timers` again.
- The same filter lets it convert `file_times`, and detect the wall-clock times in io_uring's `rings`.

`capability` is the interface for clusters. It talks to the tracer through `handle`. `self_test` finds out whether all
of this works on a machine, and `gate` holds a program that no traced process starts.

Rejected alternatives: libfaketime needs LD_PRELOAD, which excludes static and Go programs. Time namespaces shift only
monotonic clocks. A seccomp notification can neither change a call's arguments nor stop a process after `execve`.
"""
