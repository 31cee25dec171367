#!/bin/sh
# Builds the servers in place. It needs Go 1.22 or newer and a C compiler, but no network.
set -e
cd "$(dirname "$0")"
for source in */main.go; do
    pair=$(dirname "$source")
    CGO_ENABLED=0 GOTOOLCHAIN=local GOPROXY=off go build -buildvcs=false -o "$pair/server" "./$pair"
done
for source in */main.c; do
    cc -O2 -Wall -Wextra -pthread -o "$(dirname "$source")/server" "$source"
done
