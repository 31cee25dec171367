#!/bin/sh
# Builds the application into ./env. PostgreSQL 15 and curl must be installed too.
set -eu
cd "$(dirname "$0")"
CGO_ENABLED=0 GOBIN=$PWD/env/bin go install miniflux.app/v2@v2.3.6
mv env/bin/miniflux.app env/bin/miniflux
