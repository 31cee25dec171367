#!/bin/sh
# Installs the Debian packages that `make test-arm64` needs. Without root and apt-get, it only names them.
set -eu
PACKAGES='qemu-system-arm gcc-aarch64-linux-gnu libc6-dev-arm64-cross cpio kmod xz-utils e2fsprogs python3.11
    default-jdk-headless'

echo "The tests on emulated arm64 need Debian 12, root, and these packages:" $PACKAGES
[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || exit 0
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-upgrade $PACKAGES >/dev/null
