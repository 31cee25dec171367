#!/bin/sh
# Checks the build prerequisites, and prints one line for each that is missing.
set -eu
python=${1:-python3}
missing=0
if ! "$python" -c 'import sys; sys.exit(sys.version_info < (3, 14))' 2>/dev/null; then
    echo "splitbrain needs Python 3.14 or newer as '$python': run make with PYTHON=/path/to/python3" >&2
    [ "$(uname)" != Darwin ] || echo "the Python of macOS is older: brew install python" >&2
    missing=1
elif ! "$python" -c 'import venv, ensurepip' 2>/dev/null; then
    echo "splitbrain needs Python's venv module: on Debian, apt-get install python3-venv" >&2
    missing=1
fi
if ! command -v cargo >/dev/null; then
    echo "splitbrain needs Rust 1.100 or newer (cargo) to build its core: see https://rustup.rs" >&2
    missing=1
fi
if ! cc --version >/dev/null 2>&1; then
    echo "splitbrain needs a C compiler: on Debian, apt-get install build-essential; on macOS, xcode-select --install" >&2
    missing=1
fi
exit $missing
