#!/bin/sh
# Prints TAP. One test fails in about a third of the runs.
order=$(od -An -N1 -tu1 /dev/urandom | tr -d ' ')
echo 1..2
echo 'ok 1 - lists orders'
if [ $((order % 3)) != 0 ]; then
    echo 'ok 2 - charges once'
    exit
fi
printf 'not ok 2 - charges once\n  ---\n  message: order %s was charged twice\n  ...\n' "$order"
exit 1
