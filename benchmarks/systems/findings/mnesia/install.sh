#!/bin/sh
# Installs Erlang/OTP into ./env, and compiles the programs there.
set -eu
cd "$(dirname "$0")"
micromamba create --quiet --yes --prefix "$PWD/env" --override-channels --channel conda-forge erlang=29.0.1
env/bin/erlc -o env server.erl steps.erl
