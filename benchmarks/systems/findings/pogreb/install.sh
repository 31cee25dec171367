#!/bin/sh
# Builds the server of ../../current_engines into ./env.
set -eu
cd "$(dirname "$0")"
CGO_ENABLED=0 go -C ../../current_engines/go build -o "$PWD/env/bin/pogreb" ./pogreb
