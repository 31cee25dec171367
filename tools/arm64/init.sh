#!/bin/sh
# The first process of the emulated machine. It runs /job/command in /project, stores the exit status, and powers off.
export PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8 COLUMNS=120
CHECKOUT=$(cat /job/checkout)
export CHECKOUT

busybox mount -t proc proc /proc
busybox mount -t sysfs sys /sys
busybox mount -t cgroup2 cgroup /sys/fs/cgroup
busybox mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm /mnt/lower /mnt/upper /mnt/scratch /project /usr/local "$CHECKOUT"
ln -s /proc/self/fd /dev/fd
busybox mount -t devpts pts /dev/pts
busybox mount -t tmpfs shm /dev/shm
[ ! -e /dev/vdb ] || busybox mount -t ext4 /dev/vdb /usr/local
# The checkout has the same path as on the host, because compiled tests contain that path.
busybox mount -t 9p -o trans=virtio,ro,cache=loose,msize=512000 checkout /mnt/lower
busybox mount -t overlay -o lowerdir=/mnt/lower,upperdir=/mnt/upper,workdir=/mnt/scratch checkout "$CHECKOUT"
busybox ip link set lo up
ulimit -n 1048576

cp -r /job/files/. /project
cd /project
# The pipe hides the console from programs, which would treat it as a terminal.
{ bash -e /job/command </dev/null 2>&1; echo $? >/job/status; } | cat
busybox poweroff -n -f
