#!/bin/bash
# enter.sh ROOT COMMAND...: runs a command in the Debian system in ROOT, with mounts and process ids of its own. It uses pivot_root, because
# a process in a chroot can't create user namespaces.
set -eu
[ $$ = 1 ] || exec unshare --mount --pid --fork --kill-child "$0" "$@"
mount --rbind "$1" "$1"
cd "$1"
mount -t proc proc proc
# Packages apply their sysctl settings when they are installed. Only those of a network namespace of the test's own may change.
mount --bind -o ro proc/sys proc/sys
if [ -e "${PALISADE_MACHINE_NETWORK:-}" ] && [ ! "$PALISADE_MACHINE_NETWORK" -ef proc/self/ns/net ]; then
	mount --bind proc/sys/net proc/sys/net
	mount -o remount,bind,rw proc/sys/net
fi
mount -t tmpfs -o mode=755 tmpfs run
mount --rbind /sys sys
mount --rbind /dev dev
pivot_root . mnt
cd /
hash -r
umount --lazy /mnt
# This shell stays as process 1, and reaps orphans.
env -i HOME=/root PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive "${@:2}" &
wait $!
