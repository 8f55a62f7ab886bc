#!/bin/busybox sh
# The first process of a QEMU guest. It configures the network from the kernel's command line. Then it runs the services that every guest of
# a fleet has, over IPv4 and IPv6: echo on UDP and TCP port 7, and HTTP on port 80.
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in /mod/*; do insmod "$module"; done
for a in $(cat /proc/cmdline); do case $a in vm*=*) eval "${a%%=*}=${a#*=}";; esac; done
echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
echo 0 > /proc/sys/net/ipv6/conf/all/accept_dad
ip link set lo up; ip link set eth0 up
ip addr add "$vmip4" dev eth0; ip -6 addr add "$vmip6" dev eth0
ip route add default via "$vmgw4"; ip -6 route add default via "$vmgw6"
# Without hardware acceleration, a live migration sometimes kills a program. So the services are started again when they end.
while :; do
	palisade demo guest --name "$vmname"
	echo "the guest's services ended with status $?"
	sleep 0.1
done > /dev/ttyS0 2>&1 &
echo "GUEST READY $vmname"
exec sh </dev/ttyS0 >/dev/ttyS0 2>&1
