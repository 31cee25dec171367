#!/bin/sh
# Builds the disk and the kernel of an arm64 test machine from Debian's packages, in a new directory. Needs root.
# Packages are only unpacked, so no arm64 code runs.
#
# Usage: build-machine.sh DIRECTORY
set -eu
PATH=$PATH:/usr/sbin:/sbin
mkdir "$1"
cd "$1"

PACKAGES='base-files base-passwd bash dash coreutils grep sed findutils util-linux mount libc-bin busybox-static procps
    iproute2 nftables e2fsprogs libasan8 python3 redis-server etcd-server etcd-client postgresql-15 nodejs
    openjdk-17-jre-headless docker.io'
# Debian 12 has Linux 6.1, which cannot trap the CPU's counter. Debian 13 has Linux 6.12, like Docker Desktop.
SUITE=bookworm
KERNEL_SUITE=trixie
MODULES='virtio_mmio virtio_blk crc32c_generic ext4 9pnet_virtio 9p overlay loop veth bridge nf_tables nft_reject_inet
    nft_ct sch_netem br_netfilter xfrm_user nf_conntrack_netlink'

mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
[ -n "$mirror" ] || { echo "the arm64 machine can be built only on Debian, after apt-get update" >&2; exit 1; }

# Runs a program of APT on the arm64 packages of a suite, without touching this machine's package lists.
apt_for() {
    state=$PWD/apt/$1 program=$2
    mkdir -p "$state/lists/partial" "$state/archives/partial"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >"$state/sources.list"
    shift 2
    "$program" -o "Dir::Etc::SourceList=$state/sources.list" -o Dir::Etc::SourceParts=- \
        -o "Dir::State=$state" -o Dir::State::status=/dev/null -o "Dir::Cache=$state" \
        -o APT::Architecture=arm64 -o APT::Architectures=arm64 \
        -o Acquire::Languages=none -o APT::Sandbox::User=root "$@"
}

unpack_root() {
    apt_for $SUITE apt-get -qq update
    apt_for $SUITE apt-get -qq install --download-only --no-install-recommends $PACKAGES
    # The largest packages serve only PostgreSQL's optional compiler of queries.
    rm -f apt/$SUITE/archives/libllvm* apt/$SUITE/archives/libz3*
    for name in bin sbin lib; do
        mkdir -p root/usr/$name
        ln -s usr/$name root/$name
    done
    for package in apt/$SUITE/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar -x -C root --keep-directory-symlink --exclude ./usr/share/doc
    done
}

# Does the essential work of the packages' installation scripts.
configure_root() {
    cp root/usr/share/base-passwd/passwd.master root/etc/passwd
    cp root/usr/share/base-passwd/group.master root/etc/group
    echo '127.0.0.1 localhost' >root/etc/hosts
    ln -s ../lib/jvm/java-17-openjdk-arm64/bin/java root/usr/bin/java
    python3.11 -m compileall -q -s root -p / root/usr/lib/python3.11
}

unpack_kernel() {
    apt_for $KERNEL_SUITE apt-get -qq update
    package=$(apt_for $KERNEL_SUITE apt-cache depends linux-image-arm64 | awk '/Depends: linux-image/ {print $2}')
    apt_for $KERNEL_SUITE apt-get -qq download "$package"
    dpkg-deb -x linux-image-*.deb kernel
    [ -e kernel/lib ] || ln -s usr/lib kernel/lib
    cp kernel/boot/vmlinuz-* vmlinuz
}

build_initrd() {
    version=$(ls kernel/lib/modules)
    # Indexing all drivers would take longer than the rest of this function.
    find kernel/lib/modules/*/kernel/drivers kernel/lib/modules/*/kernel/sound -type f \
        ! -name 'virtio*' ! -name 'veth.*' ! -name 'loop.*' -delete
    depmod -b kernel "$version"
    mkdir initrd
    modprobe -d kernel -S "$version" --show-depends -a $MODULES |
        awk '$1 == "insmod" && !seen[$2]++ {print 100 + NR, $2}' |
        while read -r order module; do xz -dcf "$module" >"initrd/$order.ko"; done
    cp root/bin/busybox initrd/
    cat >initrd/init <<'END'
#!/busybox sh
for module in /*.ko; do /busybox insmod "$module"; done
/busybox mkdir -p /dev /new
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /new
/busybox mkdir -p /new/job
/busybox mount -t 9p -o trans=virtio,msize=512000 job /new/job
exec /busybox switch_root /new /bin/sh /job/init
END
    chmod +x initrd/init
    (cd initrd && find . | cpio --quiet -o -H newc) >initrd.cpio
}

unpack_root
configure_root
mke2fs -q -F -t ext4 -d root root.ext4 6G
unpack_kernel
build_initrd
rm -r apt root kernel initrd linux-image-*.deb
