#!/bin/sh
set -e
cd "$(dirname "$0")"
CGO_ENABLED=0 go build -trimpath -buildvcs=false -o sessions .
