#!/bin/sh
# Builds the image postgres-server from the installed PostgreSQL, without an image registry.
#
# Needs docker, Debian's PostgreSQL and a static busybox.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
for home in /usr/lib/postgresql/*; do version=${home##*/}; done
context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
cd "$context"

mkdir -p root/bin root/etc root/tmp home/data
chmod 1777 root/tmp
cp "$(command -v busybox)" "$here/entrypoint.sh" root/bin/
for name in sh rm mv sync; do ln -s busybox "root/bin/$name"; done
printf 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\n' >root/etc/passwd
printf 'root:x:0:\npostgres:x:999:\n' >root/etc/group

programs="$home/bin/postgres $home/bin/initdb $home/lib/plpgsql.so $home/lib/dict_snowball.so"
# shellcheck disable=SC2086
libraries=$(ldd $programs | sed -n 's|.*[[:space:]]\(/[^ ]*\) (0x.*|\1|p' | sort -u)
# shellcheck disable=SC2086
cp -rL --parents $programs $libraries /etc/ld.so.cache /usr/share/zoneinfo/UTC root/
mkdir -p root/usr/share/postgresql
cp -r "/usr/share/postgresql/$version" root/usr/share/postgresql/
rm -rf "root/usr/share/postgresql/$version/man"

cat >Dockerfile <<END
FROM scratch
COPY root /
COPY --chown=999:999 home /var/lib/postgresql
ENV PATH=/bin:$home/bin PGDATA=/var/lib/postgresql/data/db
USER postgres
EXPOSE 5432
ENTRYPOINT ["entrypoint.sh"]
CMD ["postgres"]
END
docker build --quiet --tag postgres-server .
