#!/bin/bash
# Process 1 of a node: boot.sh ROOT NAME. The test starts it in new namespaces, and kills it to power the node off.
set -eu
[ $$ = 1 ] || { echo "boot.sh: only the test may run this" >&2; exit 2; }
hostname "$2"
ip link set lo up
cd "$1"
mount -t proc none proc
mount -t sysfs none sys
for dir in dev run var/lib/nova; do mount -t tmpfs -o mode=755 none "$dir"; done
mkdir -p dev/pts dev/shm run/lock run/sshd run/palisade var/lib/nova/instances var/log/rig
cp -a --parents /dev/{null,zero,full,random,urandom,tty,net/tun,fd,stdin,stdout,stderr} .
mount -t devpts -o newinstance,ptmxmode=666 none dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . mnt # not chroot: Neutron's "ip netns exec" needs a mount point as its root
hash -r
umount --lazy /mnt
touch /rig/booted
sleep infinity &
wait # also reaps orphans
