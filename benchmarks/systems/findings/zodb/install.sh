#!/bin/sh
# Installs the library into ./env.
set -eu
cd "$(dirname "$0")"
/usr/bin/python3 -m venv env
env/bin/pip install --quiet ZODB==6.4
