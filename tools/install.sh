#!/bin/sh
# Builds the Rust core and installs this checkout into a virtual environment: tools/install.sh PYTHON VENV
set -eu
python=$1 venv=$2 tools=$(dirname "$0")
"$tools/check-base.sh" "$python"
# Tests run the environment as other users, who may not follow a link through a home directory, such as pyenv's.
[ -x "$venv/bin/python" ] || "$("$python" -c 'import os, sys; print(os.path.realpath(sys.executable))')" -m venv "$venv"
if ! [ -x "$venv/bin/maturin" ]; then
    echo "installing the build tool ..." >&2
    "$venv/bin/python" -m pip install --quiet --disable-pip-version-check 'maturin>=1.17,<2'
fi
echo "building the Rust core: 2 to 6 minutes on two cores ..." >&2
unset CONDA_PREFIX # maturin refuses to choose between two environments
VIRTUAL_ENV=$(cd "$venv" && pwd)
export VIRTUAL_ENV
# The pipeline only runs both commands at once; a background job would ignore Ctrl-C. If the installation fails, the
# next command lacks the same packages, and fails in turn.
"$tools/install-packages.sh" "$venv" >&2 | "$venv/bin/maturin" develop --release --skip-install
PIP_QUIET=1 "$venv/bin/maturin" develop --release --quiet
# Simulated programs cannot write bytecode, so each would compile these modules again.
"$venv/bin/python" -m compileall -q harness checkers workloads nemeses targets reports src/splitbrain
