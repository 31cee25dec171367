#!/bin/sh
# Unpacks the package into ./env. Debian 12 has version 2.6.0.
set -eu
cd "$(dirname "$0")"
apt-get download tarantool
dpkg --extract tarantool_*.deb env
rm tarantool_*.deb
