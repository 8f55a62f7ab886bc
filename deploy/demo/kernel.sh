#!/bin/sh
# Gets what an emulated VM needs, and prints the directory into which it has unpacked Debian's cloud kernel. The kernel is never installed,
# because this machine might then boot it.
set -eu
cd "$(dirname "$0")/../.."
fail() { echo "emulated VM: $*" >&2; exit 1; }
[ "$(uname -m)" = x86_64 ] || fail "it needs an x86-64 machine, and this one is $(uname -m)"
command -v apt-get > /dev/null || fail "it needs QEMU and a kernel from Debian 12 or 13, and this system has no apt: use the image debian:13"

tree=$PWD/.cache/kernel
kernel_package() { LC_ALL=C apt-cache depends linux-image-cloud-amd64 2> /dev/null | sed -n 's/^ *Depends: \(linux-image-.*\)/\1/p'; }
if [ ! -d "$tree" ]; then
	[ "$(id -u)" != 0 ] || apt-get -qq update >&2 || true # a container's lists are often missing, or name a kernel that has been replaced
	package=$(kernel_package)
	[ -n "$package" ] || fail "apt does not know linux-image-cloud-amd64: run sudo apt-get update, on Debian 12 or 13"
fi
deploy/install-deps.sh emulator >&2
if [ ! -d "$tree" ]; then
	echo "unpacking $package into $tree" >&2
	mkdir -p .cache
	draft=$(mktemp -d "$tree.XXXXXX")
	trap 'rm -rf "$draft"' EXIT
	cd "$draft"
	log=$(apt-get -qq download "$package" 2>&1) || fail "could not download $package; sudo apt-get update may help: $log"
	dpkg-deb --extract ./*.deb tree
	[ -e tree/lib ] || ln -s usr/lib tree/lib
	PATH=$PATH:/usr/sbin:/sbin depmod --basedir "$PWD/tree" "$(ls tree/lib/modules)"
	mv -T tree "$tree"
fi
echo "$tree"
