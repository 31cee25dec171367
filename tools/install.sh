#!/bin/sh
# Builds the Rust core and installs this checkout into a virtual environment: tools/install.sh PYTHON VENV
set -eu
python=$1 venv=$2
"$(dirname "$0")/check-base.sh" "$python"
[ -x "$venv/bin/python" ] || "$python" -m venv "$venv"
if ! [ -x "$venv/bin/maturin" ]; then
    echo "installing the build tool ..." >&2
    "$venv/bin/python" -m pip install --quiet --disable-pip-version-check 'maturin>=1.9,<2'
fi
echo "building the Rust core: 2 to 6 minutes on two cores ..." >&2
unset CONDA_PREFIX # maturin refuses to choose between two environments
VIRTUAL_ENV=$(cd "$venv" && pwd) "$venv/bin/maturin" develop --release
# Simulated programs cannot write bytecode, so each would compile these modules again.
"$venv/bin/python" -m compileall -q harness checkers workloads nemeses targets reports src/splitbrain
