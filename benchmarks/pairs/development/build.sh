#!/bin/sh
# Builds the servers in place. Needs Go 1.22 or later and a C compiler, but no network.
set -e
cd "$(dirname "$0")"
for source in */main.go; do
    pair=$(dirname "$source")
    CGO_ENABLED=0 GOTOOLCHAIN=local go build -buildvcs=false -o "$pair/server" "./$pair"
done
cc -O2 -Wall -pthread -o 10-pages/server 10-pages/server.c
