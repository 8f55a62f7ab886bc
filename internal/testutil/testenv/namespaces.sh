#!/bin/sh
# Succeeds, silently, if this process may set up network namespaces. Root in a container usually may not. It needs no package beyond
# Debian's essential ones, and changes nothing outside of its own namespaces.
#
# With --real-root, being root in a user namespace is not enough: tests also load eBPF programs and make devices.
[ "${1:-}" != --real-root ] || [ ! -e /proc/self/uid_map ] || grep -q ' 4294967295$' /proc/self/uid_map || exit
net_admin=12
[ "$(id -u)" = 0 ] && [ $((0x$(sed -n 's/^CapEff:\s*//p' /proc/self/status) >> net_admin & 1)) = 1 ] &&
	unshare --net --mount sh -ec 'mount -t sysfs none /sys; echo 1 > /proc/sys/net/ipv4/ip_forward' 2> /dev/null
