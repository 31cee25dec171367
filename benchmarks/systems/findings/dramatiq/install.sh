#!/bin/sh
# Installs the library into ./env. Redis must be installed too.
set -eu
cd "$(dirname "$0")"
/usr/bin/python3 -m venv env
env/bin/pip install --quiet dramatiq==2.2.1 redis==8.2.1
