#!/bin/bash
# Removes first the leader of two nodes, then the last node. See TestSlowUninstall.
set -eux
[ $$ = 1 ] # only in namespaces of its own
mount -t tmpfs none "$1"
cd "$1"
mkdir upper work
mount -t overlay none -o "lowerdir=/etc,upperdir=$PWD/upper,workdir=$PWD/work" /etc
mount -t tmpfs none /run
trap 'tail -n 5 ./*.log' ERR

on() { ip netns exec "n$1" palisade --socket "/run/n$1.sock" "${@:2}"; }
refused() {
	local code=0
	"$@" > out 2>&1 || code=$?
	cat out
	[ $code = 2 ]
}
start() {
	on "$1" agent --config "n$1.toml" > "n$1.log" 2>&1 &
	on "$1" status --wait 2> notes
	[ "$(grep -c 'no leader' notes)" = 0 ]
}

ip netns add n1
ip netns add n2
ip -n n1 link add eth0 type veth peer name eth0 netns n2
mount -t tmpfs none /var
mkdir /var/lib
ln -s /run /var/run
mkdir shared
ln -s "$PWD/shared" /var/lib/palisade
data=("" "$PWD/palisade" /var/lib/palisade)
for i in 1 2; do
	ip -n n$i address add 10.0.0.$i/24 dev eth0
	ip -n n$i link set eth0 up
	ip -n n$i link set lo up
	cat > n$i.toml <<- END
		data_dir = "${data[i]}"
		node.id = "n$i"
		cluster.listen = "10.0.0.$i:7420"
		cluster.gossip = "10.0.0.$i:7421"
		api.socket = "/run/n$i.sock"
	END
done
on 1 init --config n1.toml > /dev/null
start 1
on 1 join-token create | on 2 join - --config n2.toml

# Not even --force takes the only voter from a node that is down.
if on 1 uninstall --config n1.toml --yes --force 2> out; then false; fi
grep 'no other node answers' out
refused on 2 uninstall --config n2.toml --yes --retry-for 0
grep QUORUM out
sed 's|^data_dir.*|data_dir = "/run/empty"|' n1.toml > other.toml
refused on 1 uninstall --config other.toml --yes
grep 'node n1 runs here' out
start 2
mkdir -p palisade/boot shared/raft.aside-1
touch shared/theirs palisade/backup.age palisade/boot/pxelinux.0
on 1 block 203.0.113.9
ip netns exec n1 nft add table inet palisades
tc -n n1 qdisc add dev eth0 clsact
tc -n n1 filter add dev eth0 ingress bpf bytecode '1,6 0 0 0'
ip -n n1 rule add priority 900 table 77
ip -n n1 rule add priority 9 fwmark 0x70616c02 iif lo goto 11 # as a killed agent leaves them
ip -n n1 rule add priority 10 fwmark 0x70616c02 table 0x70616c02
ip -n n1 rule add priority 11 fwmark 0x70616c04 table 0x70616c02

# The bypass of one node does not make the other one unwell.
on 2 node bypass --config n2.toml
until on 1 status | grep 'n1  bypassed'; do sleep 0.2; done
on 1 status --wait --timeout 10s

refused on 1 uninstall --config n1.toml
grep '1 active block' out
grep 'nftables tables: palisade' out
ip -n n1 link add moved type bridge
ip -n n1 link set moved alias 'Palisade: VM web'
refused on 1 uninstall --config n1.toml --yes
grep 'lose their network.*web' out
ip netns exec n1 nft list ruleset | grep 203.0.113.9

on 1 uninstall --config n1.toml --yes --force
[ "$(ip netns exec n1 nft list tables)" = 'table inet palisades' ]
[ "$(ip -n n1 -o link | grep -ci pal)" = 0 ]
tc -n n1 filter show dev eth0 ingress | grep bytecode
ip -n n1 rule | grep 'lookup 77'
[ "$(ip -n n1 rule | grep -c fwmark)" = 0 ]
[ ! -e palisade/seal.key ]
[ -e palisade/backup.age ]
[ "$(ls palisade/boot)" = pxelinux.0 ]
[ ! -e n1.toml ]
on 2 block 203.0.113.10 --retry-for 1m
on 2 node show n1 | grep retired

on 2 backup schedule --on
timeout 60 sh -c 'until ls /var/backups/palisade/*.age; do sleep 0.2; done'
refused on 2 uninstall --config n2.toml --yes --force
grep "no admin's key opens" out
on 2 uninstall --config n2.toml --yes --backups delete > out
grep 'LAST node' out
[ -z "$(find /var/backups /var/lib/palisade-backup-keys -type f)" ]
[ -z "$(ip netns exec n2 nft list tables)" ]
[ -e shared/theirs ]
for name in identity bypass raft.aside-1; do [ ! -e shared/$name ]; done
[ -z "$(pgrep -af ' agent --config')" ]
