#!/bin/sh
# Runs a command with a Rust toolchain that can compile for arm64 Linux and macOS, which it installs if necessary.
#
# Usage: cross.sh COMMAND...
set -eu
TARGETS='aarch64-unknown-linux-gnu aarch64-apple-darwin'
# A version for which conda-forge has both standard libraries. It trails the manifest, so pass --ignore-rust-version.
CONDA_VERSION=1.94.0
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/splitbrain-arm64/rust

has_targets() {
    for target in $TARGETS; do
        [ -d "$(rustc --print target-libdir --target "$target")" ] || return 1
    done
}

install_from_conda() {
    packages=rust=$CONDA_VERSION
    for target in $TARGETS "$(rustc --print host-tuple)"; do
        packages="$packages rust-std-$target=$CONDA_VERSION"
    done
    micromamba create --quiet --yes --no-deps --prefix "$prefix" --channel conda-forge $packages </dev/null
}

if ! has_targets; then
    if command -v micromamba >/dev/null; then
        PATH=$prefix/bin:$PATH
        has_targets || install_from_conda >&2
    else
        rustup target add $TARGETS >&2
    fi
fi

# The separate directory keeps another version of Rust from invalidating the native build.
CARGO_TARGET_DIR=$(cd "$(dirname "$0")/../../core" && pwd)/target/cross
export CARGO_TARGET_DIR PYO3_NO_PYTHON=1 CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
hash -r
exec "$@"
