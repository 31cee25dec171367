#!/bin/sh
# Runs a command that cannot create namespaces, as on Ubuntu 24.04: tools/without-namespaces.sh COMMAND...
# Start it as an ordinary user. The limit applies only inside a new user namespace, so the machine is not changed.
exec unshare --map-current-user --keep-caps sh -ec '
    echo 0 >/proc/sys/user/max_user_namespaces
    exec setpriv --inh-caps=-all --ambient-caps=-all "$@"' sh "$@"
