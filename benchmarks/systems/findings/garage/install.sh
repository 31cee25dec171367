#!/bin/sh
# Installs the program into ./env.
set -eu
cd "$(dirname "$0")"
micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge garage=2.2.0
