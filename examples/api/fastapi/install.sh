#!/bin/sh
# Installs the application into ./env.
set -eu
cd "$(dirname "$0")"
python3 -m venv env
env/bin/pip install --quiet fastapi==0.116.1 sqlmodel==0.0.24 pydantic==2.11.7 uvicorn==0.35.0 email-validator==2.2.0
