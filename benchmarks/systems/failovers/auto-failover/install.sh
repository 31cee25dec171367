#!/bin/sh
# Needs Debian's postgresql-15. Unpacks pg_auto_failover into env/, without starting a service.
set -e
cd "$(dirname "$0")" && mkdir -p env && cd env
apt-get download postgresql-15-auto-failover pg-auto-failover-cli
for package in *.deb; do dpkg -x "$package" . && rm "$package"; done
# PostgreSQL finds extensions relative to its own program, so it gets a private copy.
cp -rn /usr/lib/postgresql usr/lib/ && cp -rn /usr/share/postgresql usr/share/
