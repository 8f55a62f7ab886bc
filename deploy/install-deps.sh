#!/bin/sh
# Installs the Debian packages that a fleet on this machine needs. If all of them are installed, it does nothing. Without apt,
# it only lists what is missing.
#
#   install-deps.sh netns     light guests (the demo)
#   install-deps.sh qemu      also QEMU guests under libvirt
#   install-deps.sh emulator  light guests in an emulated VM, but not its kernel
#   install-deps.sh quick     what make test needs
#   install-deps.sh test      what the whole test suite needs
#   install-deps.sh bench     all guests, programs to compare with, and a browser
set -eu

# Each entry is PACKAGE, or PACKAGE:PROGRAM if its program has another name. PROGRAM may be a pattern of paths, or empty for a library.
netns="iproute2:ip nftables:nft iputils-ping:ping util-linux:nsenter mount hostname procps:sysctl"
qemu="qemu-system-x86:qemu-system-x86_64 libvirt-daemon-system:libvirtd libvirt-daemon-driver-qemu: libvirt-clients:virsh
  dnsmasq-base:dnsmasq busybox-static:busybox linux-image-cloud-amd64:/boot/vmlinuz-*cloud* kmod:modprobe cpio gzip"
common="$qemu runc curl fonts-dejavu-core: iptables mariadb-server:mariadbd nginx-light:nginx"
quick="$netns busybox-static:busybox runc crun e2fsprogs:mkfs.ext4 curl jq netcat-openbsd:nc conntrack iptables ca-certificates: git
  man-db:man python3 php-cli:php php-curl: php-sqlite3: openvswitch-switch:ovs-vsctl bird2:bird"
tests="$common $quick protobuf-compiler:protoc gcc libc6-dev: debootstrap systemd-container:systemd-nspawn systemd:systemctl
  apparmor:apparmor_parser prometheus:promtool firewalld dbus:dbus-daemon clang llvm:llvm-strip postfix
  gammu-smsd rpm php-mysql: frr:vtysh wireguard-go wireguard-tools:wg gunicorn ansible-core:ansible-playbook rsync xz-utils:xz
  liblzo2-2: rrdtool strace keepalived ufw docker-registry chromium-headless-shell:chromium"
# Any Node.js from version 18 on can build the page, so an installed one is used.
command -v npm > /dev/null || tests="$tests nodejs:node npm"
bench="$netns $common etcd-server:etcd etcd-client:etcdctl fastnetmon ipset nsd rsyslog:rsyslogd bsdutils:logger socat chromium"
# If Docker's own packages are installed, they are used: Debian's package would conflict with them.
command -v dockerd > /dev/null || bench="$bench docker.io:dockerd"

case ${1:-} in
  netns) want=$netns ;;
  qemu) want="$netns $qemu" ;;
  emulator) want="$netns qemu-system-x86:qemu-system-x86_64 busybox-static:busybox kmod:modprobe cpio netbase:" ;;
  quick) want=$quick ;;
  test) want=$tests ;;
  bench) want=$bench ;;
  *) sed -n '2,10p' "$0" | sed 's/^# \{0,1\}//' >&2; exit 2 ;;
esac

has_program() {
  # shellcheck disable=SC2086 # a pattern
  case $1 in
    '') ;;
    /*) ls $1 > /dev/null 2>&1 ;;
    *) (PATH=$PATH:/usr/sbin:/sbin && command -v "$1" > /dev/null) ;;
  esac
}

missing=
if ! command -v apt-get > /dev/null; then
  for entry in $want; do
    has_program "${entry#*:}" || missing="$missing ${entry#*:}"
  done
  [ -n "$missing" ] || exit 0
  echo "install-deps: this system has no apt; install these programs with its package manager, and try again:$missing" >&2
  exit 1
fi
for entry in $want; do
  case $(dpkg-query -W -f '${db:Status-Abbrev}' "${entry%:*}" 2>/dev/null || true) in
    ?i*) ;;
    *) missing="$missing ${entry%:*}" ;;
  esac
done
[ -n "$missing" ] || exit 0
[ "$(id -u)" = 0 ] || { echo "install-deps: packages are missing; run: sudo apt-get install --no-install-recommends$missing" >&2; exit 1; }

echo "installing:$missing"
log=$(mktemp)
policy=
trap 'rm -f "$log" ${policy:+"$policy"}' EXIT
# Tests start these services themselves, so the installation does not start them.
if [ ! -e /usr/sbin/policy-rc.d ]; then
  policy=/usr/sbin/policy-rc.d
  printf '#!/bin/sh\ncase $1 in openvswitch*|ovs*|firewalld|dbus|mariadb*|mysql*|postfix*|gammu-smsd|fastnetmon*|frr|bird*|nginx*|nsd|rsyslog) exit 101 ;; esac\nexit 0\n' > "$policy"
  chmod 755 "$policy"
fi
export DEBIAN_FRONTEND=noninteractive
# If another apt is running, this one waits for it.
apt="apt-get -q -y -o DPkg::Lock::Timeout=300"
# Tests and benchmarks run these services in their own nodes. On the machine itself they must not start, not even after the next boot.
# FastNetMon would also send usage reports to its makers. A service that runs already is in use, from another package such as nginx-full.
for service in firewalld postfix gammu-smsd fastnetmon nginx docker frr bird nsd rsyslog; do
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
