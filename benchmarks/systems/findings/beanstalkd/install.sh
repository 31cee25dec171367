#!/bin/sh
# Unpacks the package into ./env. Debian 12 has version 1.12.
set -eu
cd "$(dirname "$0")"
apt-get download beanstalkd
dpkg --extract beanstalkd_*.deb env
rm beanstalkd_*.deb
