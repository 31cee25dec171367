#!/bin/sh
# Installs the application into ./env.
set -eu
cd "$(dirname "$0")"
python3 -m venv env
env/bin/pip install --quiet django==6.1.4 djangorestframework==3.18.4 drf-spectacular==0.30.0 waitress==3.1.1
