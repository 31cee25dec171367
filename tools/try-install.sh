#!/bin/sh
# Installs splitbrain into a temporary virtual environment and runs its main commands there:
#   tools/try-install.sh PYTHON SOURCE      SOURCE is a pip requirement: a wheel, a source archive, git+file:///...
# Installing a wheel does not need Rust. The temporary files are removed on exit.
set -eu
python=$1
what=$2
checkout=$(cd "$(dirname "$0")/.." && pwd)
if [ -e "$what" ]; then what=$(cd "$(dirname "$what")" && pwd)/$(basename "$what"); fi
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
trap 'exit 1' INT TERM
"$python" -m venv "$place/venv"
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
python -c 'from splitbrain import Node; import harness.node; assert harness.node.Node is Node'

# The example of docs/guide.md. Its images are assembled from this machine's Redis and Python.
if [ "$(uname -sm)" = "Linux x86_64" ] && { command -v redis-server >/dev/null || [ -n "${SPLITBRAIN_TEST_STRICT:-}" ]; }; then
    (cd "$checkout" && python -B -m tests.docs.guide_example "$place/orders")
    cd orders
    export XDG_CACHE_HOME="$place/cache"
    splitbrain run fault-test.yaml --time 5s --seed 1
    splitbrain run fault-test.yaml --nemesis kill@db --interval 1s --time 5s --seed 1 >failed.txt && exit 1 || [ $? -eq 1 ]
    grep "accepted but never shipped" failed.txt
else
    echo "skipping the guide's example, which needs redis-server on x86-64 Linux"
fi
