#!/bin/sh
# Unpacks the server and its libraries into ./env. Debian 12 has version 3.2.6.
set -eu
cd "$(dirname "$0")"
apt-get download knot libknot13 libdnssec9 libzscanner4 liburcu8 liblmdb0 libxdp1 libbpf1 libelf1 libmnl0
for package in *.deb; do
    dpkg --extract "$package" env
done
rm ./*.deb
