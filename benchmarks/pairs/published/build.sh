#!/bin/sh
# Installs each library twice: the affected version in PAIR/bad, and the fixed one in PAIR/good.
# The arguments name the pairs to build. Without any, it builds all.
set -e
cd "$(dirname "$0")"
chosen=$*

from_pypi() {
    python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore --no-deps --no-compile \
        --target "$@"
}

from_npm() {
    npm install --loglevel error --no-audit --no-fund --no-update-notifier --ignore-scripts --no-bin-links \
        --no-package-lock --prefix "$@" >/dev/null
}

from_go() (
    cd "$1"
    cp ../main.go .
    printf 'module server\n\ngo 1.27\n' >go.mod
    export CGO_ENABLED=0 GOTOOLCHAIN=local GOFLAGS=-mod=mod
    go get "$2"
    go build -buildvcs=false -o server .
)

# pair FOLDER INSTALLER LIBRARY AFFECTED FIXED [OTHER_PACKAGE...]
pair() {
    folder=$1 installer=$2 library=$3 affected=$4 fixed=$5
    shift 5
    case " ${chosen:-$folder} " in *" $folder "*) ;; *) return ;; esac
    rm -rf "$folder/bad" "$folder/good"
    mkdir "$folder/bad" "$folder/good"
    "$installer" "$folder/bad" "$library$affected" "$@"
    "$installer" "$folder/good" "$library$fixed" "$@"
}

pair 41-sqlitedict from_pypi sqlitedict== 1.6.0 1.7.0
pair 42-nedb from_npm nedb@ 0.8.9 0.8.13
pair 43-jsonl-db from_npm @alcalzone/jsonl-db@ 1.2.5 2.1.0
pair 44-write-file-atomic from_npm write-file-atomic@ 1.3.1 1.3.4
pair 45-portalocker from_pypi portalocker== 3.2.0 4.0.0
pair 46-node-redis from_npm redis@ 4.6.10 4.6.11
pair 47-redigo from_go github.com/gomodule/redigo@ v1.8.2 v1.8.3
pair 48-bull from_npm bull@ 3.29.3 4.0.0 ioredis@4.28.0
pair 49-persist-queue from_pypi persist-queue== 0.4.0 0.4.1
pair 50-nats-go from_go github.com/nats-io/nats.go@ v1.17.0 v1.18.0
