#!/bin/sh
# Tests the wheel in dist/ with each supported Python version that is installed: tools/try-wheel.sh [--short]
# With --short, it stops after the first version, and passes the option on.
set -eu
cd "$(dirname "$0")/.."
tried=0
shorter=${1:-}
for version in 3.14 3.15; do
    # The system's Python comes first, because every user may run it.
    for python in "/usr/bin/python$version" "python$version" "${PYENV_ROOT:-$HOME/.pyenv}"/versions/"$version".*/bin/python; do
        if "$python" -c 'import ensurepip' 2>/dev/null; then
            tools/try-install.sh "$python" dist/splitbrain-*.whl $shorter
            shorter=--without-readme # its examples take most of the time, so only the first Python runs them
            tried=$((tried + 1))
            [ "${1:-}" != --short ] || exit 0
            break
        fi
    done
done
[ "$tried" -gt 0 ] || { echo "no supported Python (3.14 or 3.15) was found" >&2; exit 1; }
