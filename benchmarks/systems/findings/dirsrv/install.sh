#!/bin/sh
# Unpacks the server into ./env, with a client library. Debian 12 has version 2.3.1.
set -eu
cd "$(dirname "$0")"
/usr/bin/python3 -m venv env
env/bin/pip install --quiet ldap3==2.9.1
cd env
apt-get download 389-ds-base 389-ds-base-libs ldap-utils libcrack2 libdb5.3 libicu72 libldap-2.5-0 liblmdb0 libnspr4 libnss3
for package in *.deb; do
    dpkg --extract "$package" .
done
rm ./*.deb
