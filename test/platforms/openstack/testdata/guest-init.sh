#!/bin/busybox sh
# shellcheck shell=sh
# Process 1 of a server. The test adds the modules, and the scripts /network and /beacon.
/bin/busybox --install -s /bin
mkdir -p /proc /dev
mount -t proc none /proc
mount -t devtmpfs none /dev
for module in /modules/*; do insmod "$module"; done
sh /network
sh /beacon
exec <> /dev/ttyS0 >&0 # in rescue mode, the kernel's console is another one
stty -echo
while :; do PS1='' sh 2>&1 | cat; done
