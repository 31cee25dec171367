#!/bin/sh
set -e
cd "$(dirname "$0")"
CGO_ENABLED=0 GOPROXY=off go build -buildvcs=false -o server .
