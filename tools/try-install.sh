#!/bin/sh
# Installs splitbrain into a temporary virtual environment and runs its main commands there:
#   tools/try-install.sh PYTHON SOURCE [--short | --without-readme]
# SOURCE is a pip requirement: a wheel, a source archive, git+file:///...
# Installing a wheel does not need Rust. The temporary files are removed on exit.
set -eu
python=$1
what=$2
checkout=$(cd "$(dirname "$0")/.." && pwd)
if [ -e "$what" ]; then what=$(cd "$(dirname "$what")" && pwd)/$(basename "$what"); fi
place=$(mktemp -d "${TMPDIR:-/tmp}/splitbrain.XXXXXX")
trap 'rm -rf "$place"' EXIT
trap 'exit 1' INT TERM
"$("$python" -c 'import os, sys; print(os.path.realpath(sys.executable))')" -m venv "$place/venv"
"$place/venv/bin/python" -m pip install --quiet --no-compile --disable-pip-version-check "$what" pytest
cd "$place"
PATH=$place/venv/bin:$PATH
echo "== $(python --version): $(splitbrain --version)"
run="--nemesis partition --interval 2s --time 10s --seed 7"
splitbrain run raft $run --expect linearizable
splitbrain run multi-leader $run --expect linearizable >failed.txt && exit 1 || [ $? -eq 1 ]
splitbrain history runs/raft/* --format edn >history.edn
splitbrain check history.edn --model cas-register
cat >store.claims.yaml <<'CLAIMS'
defaults: {time: 6s, seeds: 1, nemeses: [{name: partition, interval: 1s}]}
claims:
  - {id: converges, target: multi-leader, expect: {converges: {within: 5s}}}
CLAIMS
splitbrain gate store.claims.yaml
pytest -q store.claims.yaml
python -c 'from splitbrain import Node'
splitbrain docs gate >gate.md
grep -q "The gate" gate.md
splitbrain docs upgrading | grep -c "what to do" >/dev/null
splitbrain docs schemas/plan.json >plan.json
splitbrain new target starter >/dev/null
python -m json.tool plan.json >/dev/null
python -c 'from splitbrain.harness.launcher.image import core_source; core_source()["python/src/lib.rs"]'

launcher=
if [ "$(uname)" != Linux ]; then
    docker version >/dev/null 2>&1 || { echo "skipping the rest, which needs Linux or a Docker engine"; exit 0; }
    launcher="splitbrain linux"
fi
[ "${3:-}" = --without-readme ] || python -B "$checkout/tests/product/docs/readme_examples.py" ${3:+"$3"}

# A scenario, in a project outside the checkout. root runs it as another user, if that user may run this Python.
mkdir "$place/project"
cat >project/web.yaml <<'TARGET'
roles:
  web: {command: python -m http.server 8080, port: 8080}
TARGET
cat >project/test_web.py <<'TEST'
import time

import pytest
import requests


@pytest.mark.splitbrain(target="web.yaml")
def test_the_server_is_back_after_an_hour(system):
    system["web"].kill()
    with pytest.raises(requests.ConnectionError):
        requests.get("http://web:8080/", timeout=2)
    time.sleep(3600)
    system["web"].start()
    assert requests.get("http://web:8080/", timeout=2).ok
TEST
if [ -n "$launcher" ]; then
    (cd project && $launcher pytest -q)
else
    as_user=
    if [ "$(id -u)" -eq 0 ]; then
        chmod a+rx "$place" && chown -R nobody project
        as_user="setpriv --reuid=$(id -u nobody) --regid=$(id -g nobody) --clear-groups"
        # setpriv itself may still execute any file, so a shell tries it.
        $as_user sh -c '"$0" -c ""' "$place/venv/bin/python" 2>/dev/null || { echo "only root may run $python"; as_user=; }
    fi
    (cd project && env -u XDG_RUNTIME_DIR -u XDG_CACHE_HOME -u XDG_STATE_HOME HOME="$PWD" $as_user pytest -q)
fi

# The example of docs/compose.md. Its images are assembled from this machine's Redis and Python.
if [ -z "$launcher" ] && { command -v redis-server >/dev/null || [ -n "${SPLITBRAIN_TEST_STRICT:-}" ]; }; then
    (cd "$checkout" && python -B -m tests.product.docs.guide_example "$place/orders")
    cd orders
    export XDG_CACHE_HOME="$place/cache"
    splitbrain run fault-test.yaml --time 5s --seed 1
    splitbrain run fault-test.yaml --nemesis kill@db --interval 1s --time 5s --seed 1 >failed.txt && exit 1 || [ $? -eq 1 ]
    grep "accepted but never shipped" failed.txt
else
    echo "skipping the guide's example, which needs redis-server on Linux"
fi
