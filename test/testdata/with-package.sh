#!/bin/bash
# with-package.sh PACKAGE DIR HOST SCRIPT: runs a script as if the package, which is unpacked in DIR, were installed. Its config, data and
# logs are kept in the directory HOST. Start it with unshare --mount, in a network namespace of a test.
set -euo pipefail
package=$1 unpacked=$2 host=$3
if [ /proc/self/ns/net -ef "${PALISADE_MACHINE_NETWORK:?the test is not isolated}" ]; then
	echo "$package must not run in the machine's network" >&2
	exit 1
fi
if [ ! -d "$host/config" ]; then
	cp -a "$unpacked/etc/$package" "$host/config"
	mkdir -p "$host"/{run/"$package",var/lib/"$package",var/log,usr/share/palisade}
	cp -r "$(dirname "$0")/../../deploy/fail2ban" "$host/usr/share/palisade"
fi
mount -t overlay overlay -o "lowerdir=$host/usr:$unpacked/usr:/usr" /usr
mount -t overlay overlay -o "lowerdir=$unpacked/etc:/etc" /etc
mount --bind "$host/config" "/etc/$package"
for dir in /var/lib /var/log /run; do mount --no-mtab --bind "$host$dir" $dir; done
cd "$host"
exec bash -euo pipefail -c "$4"
