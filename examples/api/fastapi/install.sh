#!/bin/sh
# Installs the application into ./env.
set -eu
cd "$(dirname "$0")"
python3 -m venv env
env/bin/pip install --quiet fastapi==0.171.0 sqlmodel==0.0.70 pydantic==2.14.4 uvicorn==0.59.1 email-validator==2.4.0
