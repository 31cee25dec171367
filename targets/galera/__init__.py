"""MariaDB with Galera: every node accepts writes, and all nodes certify transactions in the same order.

daemons.py  node startup and state transfer
target.py   options, claims, readiness

The protocol and the errors are those of `targets.mariadb`.
"""

from splitbrain.targets.galera.target import galera

__all__ = ["galera"]
