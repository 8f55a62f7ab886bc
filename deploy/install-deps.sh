#!/bin/sh
# Installs the Debian packages that a fleet on this machine needs. If all of them are installed, it does nothing.
#
#   install-deps.sh netns   light guests (the demo)
#   install-deps.sh qemu    also QEMU guests under libvirt
#   install-deps.sh test    what the whole test suite needs
#   install-deps.sh bench   all guests, programs to compare with, and a browser
set -eu

netns="iproute2 nftables iputils-ping util-linux mount hostname procps"
qemu="$netns qemu-system-x86 libvirt-daemon-system libvirt-daemon-driver-qemu libvirt-clients dnsmasq-base busybox-static linux-image-cloud-amd64 cpio gzip"
tests="$qemu runc crun e2fsprogs curl jq netcat-openbsd conntrack ca-certificates git protobuf-compiler gcc libc6-dev debootstrap systemd-container systemd man-db openvswitch-switch apparmor prometheus chromium fonts-dejavu-core iptables firewalld dbus clang-14 llvm-14 mariadb-server postfix gammu-smsd python3 rpm php-cli php-curl php-sqlite3 php-mysql frr bird2 wireguard-go wireguard-tools nginx-light gunicorn ansible-core rsync xz-utils liblzo2-2"
# Any Node.js from version 18 on can build the page, so an installed one is used.
command -v npm > /dev/null || tests="$tests nodejs npm"
bench="$qemu etcd-server etcd-client chromium fonts-dejavu-core mariadb-server fastnetmon runc curl nginx-light iptables ipset"
# If Docker's own packages are installed, they are used: Debian's package would conflict with them.
command -v dockerd > /dev/null || bench="$bench docker.io"

case ${1:-} in
  netns) want=$netns ;;
  qemu) want=$qemu ;;
  test) want=$tests ;;
  bench) want=$bench ;;
  *) sed -n '2,7p' "$0" | sed 's/^# \{0,1\}//' >&2; exit 2 ;;
esac

missing=
for p in $want; do
  case $(dpkg-query -W -f '${db:Status-Abbrev}' "$p" 2>/dev/null || true) in
    ii*) ;;
    *) missing="$missing $p" ;;
  esac
done
[ -n "$missing" ] || exit 0
[ "$(id -u)" = 0 ] || { echo "install-deps: run as root to install:$missing" >&2; exit 1; }

echo "installing:$missing"
log=$(mktemp)
policy=
trap 'rm -f "$log" ${policy:+"$policy"}' EXIT
# Tests start these services themselves, so the installation does not start them.
if [ ! -e /usr/sbin/policy-rc.d ]; then
  policy=/usr/sbin/policy-rc.d
  printf '#!/bin/sh\ncase $1 in openvswitch*|ovs*|firewalld|dbus|mariadb*|mysql*|postfix*|gammu-smsd|fastnetmon*|frr|bird*|nginx*) exit 101 ;; esac\nexit 0\n' > "$policy"
  chmod 755 "$policy"
fi
export DEBIAN_FRONTEND=noninteractive
# If another apt is running, this one waits for it.
apt="apt-get -q -y -o DPkg::Lock::Timeout=300"
# Tests and benchmarks run these services in their own nodes. On the machine itself they must not start, not even after the next boot.
# FastNetMon would also send usage reports to its makers. A service that runs already is in use, from another package such as nginx-full.
for service in firewalld postfix gammu-smsd fastnetmon nginx docker frr bird; do
  case $missing in *" $service"*)
    if [ -d /run/systemd/system ]; then systemctl -q is-active $service.service || systemctl -q mask $service.service; fi ;;
  esac
done
# shellcheck disable=SC2086 # lists of words
{ $apt update && $apt install --no-install-recommends $missing; } > "$log" 2>&1 || {
  tail -n 20 "$log" >&2
  echo "install-deps: could not install:$missing" >&2
  exit 1
}
