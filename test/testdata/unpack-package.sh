#!/bin/bash
# unpack-package.sh PACKAGE DIR: unpacks a Debian package and its missing dependencies into DIR, unless they are there. No script of a
# package runs: CrowdSec's would register this machine with its makers' servers, and fail2ban's would change its firewall.
set -euo pipefail
package=$1
mkdir -p "$2" && cd "$2"
exec 9> lock && flock 9
[ ! -e complete ] || exit 0
download() {
	apt-get --simulate --no-install-recommends --reinstall install "$package" | awk '$1 == "Inst" { print $2 }' | xargs apt-get -q download
}
download || { apt-get -q update && download; }
for file in *.deb; do dpkg -x "$file" .; done
rm ./*.deb
touch complete
