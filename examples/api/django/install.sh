#!/bin/sh
# Installs the application into ./env.
set -eu
cd "$(dirname "$0")"
python3 -m venv env
env/bin/pip install --quiet django==5.2.5 djangorestframework==3.16.1 drf-spectacular==0.28.0 waitress==3.0.2
