#!/bin/sh
# Builds Debian's BusyBox source with musl, for the tests that need an image like Alpine. Debian's own BusyBox uses
# glibc. Only the applets that those tests use are built. Usage: build-busybox.sh DIRECTORY
set -eu
mkdir -p "$1"
target=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# Source packages are fetched with a private copy of the package lists, so that the machine's settings stay as they are.
mkdir -p sources lists/partial
cat /etc/apt/sources.list 2>/dev/null | sed -n 's/^deb /deb-src /p' >sources/classic.list
cat /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list.d/ubuntu.sources 2>/dev/null |
    sed 's/^Types:.*/Types: deb-src/' >sources/system.sources
apt() {
    apt-get -qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$work/sources" \
        -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o APT::Sandbox::User=root "$@"
}
apt update
apt source --download-only busybox
tar -xf busybox_*.orig.tar.*
cd busybox-*/

make allnoconfig >/dev/null
for option in BUSYBOX USE_BB_CRYPT LFS LONG_OPTS DESKTOP ASH ASH_ECHO ASH_TEST CAT CHMOD CHOWN CHROOT CP ECHO FIND FEATURE_FIND_EXEC \
    FEATURE_FIND_EXEC_PLUS FEATURE_FIND_NOT FEATURE_FIND_USER GREP HEAD FEATURE_FANCY_HEAD HOSTNAME ID LN LS MKDIR MV \
    NSLOOKUP PS SED SETUIDGID SLEEP STAT FEATURE_STAT_FORMAT FEATURE_STAT_FILESYSTEM SU TAIL TOUCH TR; do
    sed -i "s/^# CONFIG_$option is not set/CONFIG_$option=y/" .config
done
yes "" | make oldconfig >/dev/null
# musl-gcc does not search the kernel's headers.
make -s -j "$(nproc)" CC="musl-gcc -w -idirafter /usr/include -idirafter /usr/include/$(gcc -dumpmachine)" >/dev/null
cp busybox "$target/busybox"
