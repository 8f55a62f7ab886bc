#!/bin/bash
# with-lxd.sh DIR COMMAND...: runs the LXD that is unpacked in DIR, and COMMAND beside it. LXD has the image "busybox" and a bridge with
# 10.89.0.1. Both get their own cgroup, namespaces, /etc, /usr, /run and /var/lib, so nothing stays on the machine.
set -eu
umask 022
if [ $$ != 1 ]; then
	group=$(findmnt -nt cgroup2 -o TARGET | head -1)$(sed -n 's/^0:://p' /proc/self/cgroup)
	group=$(mktemp -d "$group/palisade-lxd-XXXXXX")
	trap 'find "$group" -depth -type d -exec rmdir {} + || true' EXIT
	chmod 755 "$group"
	(echo $BASHPID > "$group/cgroup.procs" && exec unshare -n -m -u -C -p --kill-child --mount-proc bash "$0" "$@")
	exit
fi
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/upper/usr/sbin
for name in libvirtd virtqemud; do mknod /run/upper/usr/sbin/$name c 0 0; done # a whiteout hides them, so LXD is the only hypervisor
for dir in etc usr; do
	mkdir -p /run/{upper,work}/$dir
	mount -t overlay overlay -o "lowerdir=$1/$dir:/$dir,upperdir=/run/upper/$dir,workdir=/run/work/$dir" /$dir
done
for dir in /var/{lib,log,cache,snap} /etc/palisade; do [ ! -d $dir ] || mount -t tmpfs -o mode=755 tmpfs $dir; done
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
echo root:1000000:1000000000 | tee /etc/subuid > /etc/subgid
unset "${!LXD_@}"
export HOME=/run/home LXD_SECURITY_APPARMOR=false
mkdir -p $HOME /etc/palisade /run/palisade /run/palisade-inventory
ip link set lo up
echo 0 > /proc/sys/net/ipv4/icmp_echo_ignore_broadcasts # a ping that is answered ends sooner
lxd --group root > /run/lxd.log 2>&1 &
trap 'tail -n 20 /run/lxd.log' ERR
lxd waitready --timeout 300
lxd init --preseed <<- END
	storage_pools: [{name: default, driver: dir}]
	networks: [{name: lxdbr0, type: bridge, config: {ipv4.address: 10.89.0.1/24, ipv4.nat: "false", ipv6.address: none}}]
	profiles: [{name: default, devices: {root: {type: disk, path: /, pool: default}, eth0: {type: nic, network: lxdbr0, name: eth0}}}]
END

# The guest takes addresses that LXD does not know, so only a block of its tap stops it. It sends 100 packets as soon as it can.
root=/run/image/rootfs
mkdir -p $root/{bin,sbin,etc,dev,proc,sys,root}
cp "$(command -v busybox)" $root/bin/
for name in sh ip ping touch test ../sbin/init; do ln -s /bin/busybox $root/bin/$name; done
echo '::sysinit:/bin/sh /etc/boot' > $root/etc/inittab
cat > $root/etc/boot <<- END
	ip link set eth0 down; ip link set eth0 address 02:00:00:00:00:77; ip link set eth0 up; ip addr add 10.89.0.77/24 dev eth0
	ping -q -c 100 -i 0.002 -W 1 10.89.0.255
	touch /dev/booted
END
printf 'architecture: %s\ncreation_date: 1\n' "$(uname -m)" > /run/image/metadata.yaml
tar -C /run/image -czf /run/image.tar.gz metadata.yaml rootfs
lxc -q image import /run/image.tar.gz --alias busybox
"${@:2}"
