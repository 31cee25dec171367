#!/bin/sh
# Builds the images that etcd's own compose files need, without an image registry.
#
#   build.sh DIRECTORY [SERVER_VERSION]
#
# The test commands come from the Go module go.etcd.io/etcd/tests/v3, and the server has the same version by default.
# DIRECTORY receives docker-compose-3-node.yml and keeps the programs for the next call. The images are
# etcd-server:SERVER_VERSION and etcd-client:SERVER_VERSION, so set IMAGE_TAG to that version. The compose file also
# needs ubuntu:latest, for a shell with rm and chown: etcd-base:latest can stand in for it.
#
# Needs go, a C compiler, docker and a static busybox.
set -eu

tests=3.7.1
server=${2:-$tests}
mkdir -p "$1"
cd "$1"
out=$PWD
export GOFLAGS='-mod=mod -buildvcs=false'

module=$(go mod download -json "go.etcd.io/etcd/tests/v3@v$tests" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')
cp -f "$module/antithesis/config/docker-compose-3-node.yml" .

commands=$out/client/opt/antithesis
if [ ! -x "$commands/test/v1/robustness/finally_validation" ]; then
    rm -rf tests
    cp -r "$module" tests
    chmod -R u+w tests
    (
        cd tests
        sed -i '/^replace (/,/^)/d' go.mod # these name directories of etcd's repository
        sources=./antithesis/test-template
        go build -o "$commands/entrypoint/entrypoint" $sources/entrypoint/main.go
        go build -o "$commands/test/v1/robustness/singleton_driver_traffic" $sources/robustness/traffic/main.go
        go build -o "$commands/test/v1/robustness/finally_validation" $sources/robustness/finally/main.go
    )
fi

if [ ! -x "etcd-$server/etcd" ]; then
    rm -rf server
    mkdir server
    (
        cd server
        printf 'package main\nimport ("os"; "go.etcd.io/etcd/server/v3/etcdmain")\nfunc main() { etcdmain.Main(os.Args) }\n' >main.go
        go mod init server
        go get "go.etcd.io/etcd/server/v3@v$server"
        go build -o "$out/etcd-$server/etcd" .
    )
fi

rm -rf base
mkdir -p base/bin base/etc base/root base/tmp
chmod 1777 base/tmp
cp "$(command -v busybox)" base/bin/
for name in sh rm chown ls cat; do ln -s busybox "base/bin/$name"; done
echo 'root:x:0:0::/root:/bin/sh' >base/etc/passwd
echo 'root:x:0:' >base/etc/group
# shellcheck disable=SC2046
cp -L --parents /etc/ld.so.cache $(ldd "etcd-$server/etcd" "$commands/entrypoint/entrypoint" | sed -n 's|.*[[:space:]]\(/[^ ]*\) (0x.*|\1|p' | sort -u) base/

image() { # TAG CONTEXT DOCKERFILE
    printf '%b\n' "$3" >Dockerfile
    docker build --quiet --tag "$1" --file Dockerfile "$2"
}
image etcd-base:latest base 'FROM scratch\nCOPY . /'
image "etcd-server:$server" "etcd-$server" 'FROM etcd-base\nCOPY etcd /etcd/customer/bin/\nCMD ["/etcd/customer/bin/etcd"]'
image "etcd-client:$server" client 'FROM etcd-base\nCOPY . /'
