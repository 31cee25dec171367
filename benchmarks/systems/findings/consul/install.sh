#!/bin/sh
# Installs the server into ./env.
set -eu
cd "$(dirname "$0")"
micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge consul=1.7.3
