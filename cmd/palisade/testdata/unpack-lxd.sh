#!/bin/bash
# unpack-lxd.sh DIR: unpacks Debian's LXD into DIR, unless it is there. Installing it would start services on this machine.
set -euo pipefail
mkdir -p "$1" && cd "$1"
exec 9> lock && flock 9
[ ! -e complete ] || exit 0
download() { # all that an installation would add, except lxcfs: its hooks fail unless its daemon runs
	apt-get --simulate --no-install-recommends --reinstall install lxd lxd-client |
		awk '$1 == "Inst" && $2 != "lxcfs" { print $2 }' | xargs apt-get -q download
}
download || { apt-get -q update && download; }
for package in *.deb; do dpkg -x "$package" .; done
rm ./*.deb
mkdir -p etc
touch complete
