#!/bin/bash
# unpack-lxd.sh DIR: unpacks Debian's LXD into DIR, unless it is there. Installing it would start services on this machine.
set -eu
mkdir -p "$1" && cd "$1"
exec 9> lock && flock 9
[ ! -e complete ] || exit 0
download() {
	apt-get -q download lxd lxd-client liblxc1 liblxc-common libdqlite0 libraft2 libuv1 attr squashfs-tools uidmap libsubid4
}
download || { apt-get -q update && download; }
for package in *.deb; do dpkg -x "$package" .; done
rm ./*.deb
touch complete
