#!/bin/bash
# Sets up a node from the inside: node.sh FUNCTION [ARGUMENT]. The test waits for the services, whose logs are in /var/log/rig.
set -euo pipefail
[ -e /rig/booted ] || { echo "node.sh: this is not a node of the rig" >&2; exit 2; }
controller=172.30.1.2
address=172.30.${HOSTNAME#node}.2
keystone=http://$controller:5000/v3

start() {
  setsid "$@" < /dev/null >> "/var/log/rig/$1.log" 2>&1 &
  echo $! > "/run/rig-$1.pid"
}

# service_config SERVICE [SECTION...] prints a service's config. Each of the sections gets the admin's credentials.
service_config() {
  [ ! -e "/rig/$1.conf" ] || sed "s/@ADDRESS@/$address/" "/rig/$1.conf"
  printf '%s\n' '[DEFAULT]' "transport_url = rabbit://guest:guest@$controller/" 'rpc_response_timeout = 600' \
    '[oslo_messaging_rabbit]' 'heartbeat_timeout_threshold = 0' '[oslo_concurrency]' 'lock_path = /run/lock'
  for section in "${@:2}"; do
    printf '%s\n' "[$section]" 'auth_type = password' "auth_url = $keystone" {username,project_name}' = admin' 'password = secret' \
      {user,project}'_domain_id = default'
  done
}

configure() {
  printf '%s\n' '127.0.0.1 localhost' '172.30.1.2 node1' '172.30.2.2 node2' > /etc/hosts
  : > /etc/resolv.conf
  printf '%032d\n' "${HOSTNAME#node}" > /etc/machine-id
  service_config keystone > /etc/keystone/keystone.conf
  service_config placement keystone_authtoken > /etc/placement/placement.conf
  service_config glance keystone_authtoken > /etc/glance/glance-api.conf
  service_config neutron keystone_authtoken nova > /etc/neutron/neutron.conf
  service_config nova keystone_authtoken placement neutron > /etc/nova/nova.conf
  echo '"context_is_admin": "role:admin or role:palisade"' > /etc/neutron/policy.d/50_palisade.yaml
  : > /etc/nova/nova-compute.conf
  chmod 755 /var/lib/neutron
  printf '%s\n' {user,group}' = "root"' 'security_driver = "none"' {cgroup_controllers,namespaces}' = []' 'remember_owner = 0' \
    > /etc/libvirt/qemu.conf
  printf '%s\n' auth_{unix_ro,unix_rw,tcp}' = "none"' 'listen_tcp = 1' 'listen_tls = 0' 'keepalive_interval = -1' \
    'host_uuid_source = "machine-id"' > /etc/libvirt/libvirtd.conf

  # Nova copies disks by ssh. The nodes come from one image, so they share a host key, with which they can log in to each other.
  install -D -m 600 /etc/ssh/ssh_host_ed25519_key /root/.ssh/id_ed25519
  cp /etc/ssh/ssh_host_ed25519_key.pub /root/.ssh/authorized_keys
  sed 's/^/* /' /etc/ssh/ssh_host_ed25519_key.pub > /root/.ssh/known_hosts

  # Neutron's agent gets stuck, because Debian 12's ebtables can't delete rules with --among-src. Each port has one MAC, so --src will do.
  install /dev/stdin /usr/local/sbin/ebtables << 'END'
#!/bin/bash
exec /usr/sbin/ebtables-nft "${@/--among-src/--src}"
END
  # Guests get 8 KiB more memory than their flavor has, or a live migration can corrupt it: see unalignedMemory in deploy/fleet/qemu.go.
  mv /usr/bin/qemu-system-x86_64 /usr/bin/qemu-system-x86_64.real
  install /dev/stdin /usr/bin/qemu-system-x86_64 << 'END'
#!/bin/bash
if [[ $* =~ \"pc.ram\",\"size\":([0-9]+) ]]; then
  old=${BASH_REMATCH[1]} new=$((BASH_REMATCH[1] + 8192))
  set -- "${@/\"size\":$old/\"size\":$new}" -m "${new}B"
fi
exec -a "$0" "$0.real" "$@"
END
  install -D /dev/stdin /etc/libvirt/hooks/qemu.d/record << 'END'
#!/bin/sh
if [ "$2" = migrate ]; then cat > /run/announced.xml; else cat > /dev/null; fi
END
}

backends() {
  install -d -o mysql /run/mysqld
  cp -a /var/lib/mysql /run/mysql-data
  start mariadbd --user=mysql --datadir=/run/mysql-data --skip-grant-tables --innodb-flush-method=fsync --innodb-use-native-aio=0 \
    --max-connections=500 --connect-timeout=600
  printf '%s\n' 'NODENAME=rabbit@localhost' 'SERVER_ADDITIONAL_ERL_ARGS="+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"' \
    > /etc/rabbitmq/rabbitmq-env.conf
  printf '%s\n' 'loopback_users = none' 'heartbeat = 0' 'handshake_timeout = 600000' > /etc/rabbitmq/rabbitmq.conf
  start rabbitmq-server
}

# database NAME SECTION FILE creates a database, and names it in a config file.
database() {
  mariadb -e "create database $1 character set utf8"
  printf '%s\n' "[$2]" "connection = mysql+pymysql://root@127.0.0.1/$1" >> "$3"
}

identity() {
  database keystone database /etc/keystone/keystone.conf
  keystone-manage db_sync
  keystone-manage fernet_setup --keystone-{user,group}=root
  keystone-manage bootstrap --bootstrap-password=secret --bootstrap-{public,internal,admin}-url="$keystone"
  start keystone-wsgi-public --port 5000
}

placement() {
  database placement placement_database /etc/placement/placement.conf
  placement-manage db sync
  start placement-api --port 8778
}

image() {
  database glance database /etc/glance/glance-api.conf
  glance-manage db_sync
  start glance-api
}

network() {
  database neutron database /etc/neutron/neutron.conf
  # At the end of a live migration, Nova activates the new port binding from two threads. If the requests overlap, Neutron fails the
  # second one with 500, and the server goes into ERROR. With this lock the second one gets 409, which Nova expects.
  sed -i -e '/^from oslo_config import cfg$/i from oslo_concurrency import lockutils' \
    -e '/^    def activate(/i \    @lockutils.synchronized("activate")' /usr/lib/python3/dist-packages/neutron/plugins/ml2/plugin.py
  neutron-db-manage --config-file /etc/neutron/neutron.conf upgrade heads
  start neutron-server --config-file /etc/neutron/neutron.conf
}

cells() {
  database nova database /etc/nova/nova.conf
  database nova_api api_database /etc/nova/nova.conf
  database nova_cell0 database /dev/null
  nova-manage api_db sync
  nova-manage cell_v2 map_cell0
  nova-manage cell_v2 create_cell
  nova-manage db sync
}

# Nova's services exit unless they find Placement in the catalog.
control() {
  for service in api conductor scheduler; do start "nova-$service"; done
  start neutron-l3-agent --config-file /etc/neutron/neutron.conf
}

compute() {
  /usr/sbin/sshd -o UsePAM=no -E /var/log/rig/sshd.log
  virtlogd --daemon
  libvirtd --daemon --listen
  start nova-compute
  start neutron-linuxbridge-agent --config-file /etc/neutron/neutron.conf
}

# router FLOATING_ADDRESS MAC adjusts a tenant's router, in its namespace. It fails until Neutron translates the address.
router() {
  # Until then the router would answer pings in the server's place, and afterwards its conntrack entries would keep them from the server.
  sysctl -qw net.ipv4.icmp_echo_ignore_all=1
  iptables-save -t nat | grep -F -- "-d $1/32"
  conntrack -F
  # With a static ARP entry, it goes on sending to a blocked server.
  cd /sys/class/net
  ip neigh replace 192.168.0.10 lladdr "$2" dev qr-*
}

# Logs all that decides where a packet goes, so that a failure can be traced to Palisade or to Neutron.
save_state() {
  for line in 'palisade status' 'palisade vm ls' 'nft list ruleset' 'iptables-save -c' 'conntrack -L' 'ip -s -d link' 'bridge fdb' \
    'ip -all netns exec ip neigh' 'ip -all netns exec iptables-save -c' 'ip -all netns exec conntrack -L'; do
    echo "== $line"
    timeout 30 sh -c "$line" || true
  done > /var/log/rig/state.log 2>&1
}

stop_agent() {
  kill "$(< /run/rig-palisade.pid)"
  tail --pid="$(< /run/rig-palisade.pid)" -f /dev/null
}

# As in the package's config, the key platform is commented out.
configure_agent() {
  install -D -m 644 /dev/stdin /etc/palisade/palisade.toml << END
[node]
id = "$HOSTNAME"
[cluster]
listen = "$address:7420"
gossip = "$address:7421"
[inventory]
driver = "libvirt"
# platform = ""
[inventory.libvirt]
hook_timeout = "1m"
END
}

start_agent() {
  start palisade agent
}

"$@"
