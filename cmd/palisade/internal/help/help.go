// Package help makes the long help texts, the manual page and the completion scripts from the grammar of the command line.
package help

import (
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// AddDetails adds the texts that --help prints below the flags of a command.
func AddDetails(k *kong.Kong) error {
	texts := Details()
	for _, n := range k.Model.Leaves(false) {
		if text, ok := texts[strings.TrimPrefix(PathOf(n), "palisade ")]; ok {
			n.Detail = text
		}
	}
	return nil
}

// Details returns the texts for AddDetails, by command. Kong keeps indented lines as they are.
func Details() map[string]string {
	return map[string]string{
		"block add": `Examples:

    palisade block add web --reason abuse --wait
    palisade block add web --port tcp/25 --direction out --reason abuse
    palisade block add 192.0.2.7 --rate 10mbit --direction in --for 2h
    palisade block add 42 --account --kind redirect --reason unpaid --at +3d
    palisade block add feed --list --direction out --reason attack --dry-run`,
		"block lift": `Examples:

    palisade block lift web --reason unpaid
    palisade block lift 42 --account --reason unpaid`,
		"exemption add": `Examples:

    palisade exemption add 42 --account --reason unpaid --for 3d --note 'promised to pay'
    palisade exemption add mail1 --port tcp/25
    palisade exemption add mail1 --incident mail --for 2d
    palisade exemption add 198.51.100.7 --list feed --for 30d
    palisade exemption add 203.0.113.9 --bans --for 30m`,
		"block edit": `Examples:

    palisade block edit b17 --at +10d --for 28d
    palisade block edit b17 --no-end --note 'until further notice'`,
		"block bulk": `A file with three lines:

    {"target":{"vm":"web"},"reason":"abuse","duration":"7d"}
    {"lift":{"id":"b17"}}
    {"patch":{"id":"b18","note":"appealed"}}`,
		"block sync": `Examples:

    palisade block sync --reason unpaid --dry-run unpaid.txt
    palisade block sync --reason unpaid --kind redirect --allow-lifting 5 unpaid.txt
    palisade block sync --reason unpaid --by id --column vm --owner-column client export.csv`,
		"vm set": `Examples:

    palisade vm set vm101 --owner 42
    palisade vm set vm101 --address 192.0.2.7 --address 2001:db8:1::/64`,
		"account set": `Example:

    palisade account set 42 --note 'pays by bank transfer'

To give a debtor time, see palisade exemption add.`,
		"list put": `Examples:

    palisade list put feed feed.txt --dry-run
    palisade list put feed feed.csv.gz --column network

If there is a block on the list, content that looks like a broken file is refused without --force: an empty file, one with mostly invalid
lines, and one with far fewer entries than now (min-list-share in "palisade settings show").

In a cron job, let the fleet load the list by itself, or put a file only after the download is complete:

    palisade list source feed https://lists.example/feed.txt --interval 1h
    curl -fsS -o feed.txt https://lists.example/feed.txt && palisade list put feed feed.txt

If you use a pipe, begin the script with "set -o pipefail", so that cron learns when the download fails. The part that had arrived
replaces the list nevertheless, unless it is refused.`,
		"list patch": `Example:

    palisade list patch feed --add 198.51.100.7 --remove 192.0.2.128/25`,
		"list source": `Examples:

    palisade list source feed https://lists.example/feed.txt --interval 1h
    palisade list source feed file:///var/lib/palisade/lists/feed.txt
    palisade list source feed --none`,
		"protected add": `Examples:

    palisade protected add 192.0.2.53 --note resolver
    palisade protected add --vm web --note 'our own shop'`,
		"settings set": `Examples:

    palisade settings set --max-vms 50
    palisade settings set --min-list-share 70
    palisade settings set --redirect-title 'Payment needed' --redirect-link https://pay.example/`,
		"init": `Only on the first node; the others join. Example:

    palisade init --zone rack-1`,
		"join": `The token comes from a member: palisade join-token create. Examples:

    palisade join --token-file kvm7.join
    palisade join - --zone rack-2
    palisade join 10.0.0.1:7420 --token-file kvm7.join

A node that was offline until its certificate expired gets a new one in the same way, with a token made with --again.`,
		"join-token create": `Only the token is printed to standard output. Examples:

    palisade join-token create --uses 40
    palisade join-token create --node kvm7 --zone rack-2 --ttl 1h
    palisade join-token create --node kvm7 --again

With --again, the node kvm7, whose certificate has expired, gets a new one and stays a member.`,
		"keys ca show": `Examples:

    palisade keys ca show
    palisade keys ca show --pem`,
		"keys ca rotate": `Every node renews its certificate automatically. After that, the old CA is no longer trusted.

The seal key and the other keys stay the same. If a voter's disk or a backup was stolen, use "palisade keys rotate" instead.

Example:

    palisade keys ca rotate --wait 5m`,
		"keys rotate": `Retire the lost node first. The command also lists the secrets that only you can change. It can be interrupted and repeated.

Example:

    palisade node retire node-3 --force && palisade keys rotate`,
		"keys gossip rotate": `Example:

    palisade keys gossip rotate --wait 1m`,
		"token create": `Only the secret is printed to standard output. Examples:

    palisade token create billing --role billing > billing.token
    palisade --server https://192.0.2.1:8440 --token-file billing.token block ls`,
		"user add": `Examples:

    palisade user add ann --role operator
    palisade user add bob --role viewer --password-file -`,
		"session rm": `Examples:

    palisade session rm sk3v7q2m5xw4zr6a
    palisade session rm --user ann`,
		"explain": `Examples:

    palisade explain --src 192.0.2.7 --dst 203.0.113.9 --port 25
    palisade explain --vm web`,
		"audit ls": `Examples:

    palisade audit ls --object b17
    palisade audit ls --actor token:billing --action block.lift --limit 10`,
		"audit verify": `Examples:

    palisade audit verify
    palisade audit export audit.jsonl && palisade audit verify audit.jsonl`,
		"backup make": `Examples:

    palisade backup --out fleet.age --recipient age1...
    palisade backup --out /var/backups/fleet.age --passphrase-file /root/backup.pass`,
		"backup schedule": `Each voter keeps daily backups that it can restore by itself. To restore one elsewhere, add a key of your own,
and copy the voters' folders to another site. Examples:

    palisade backup keygen backup.key
    palisade backup schedule --recipient age1...
    palisade backup schedule --every 6h --keep 28`,
		"backup show": `Example:

    palisade backup show fleet.age --identity key.txt`,
		"boot": `The service palisade-boot runs this once, before the network and libvirt start. It loads blocks, lists, blocks on all VMs,
limits of quotas, gates and anti-spoofing from the files that the agent keeps in data_dir/boot, and needs no network. VMs on macvtap or
Open vSwitch are restricted only once the agent runs.

It replaces a stale copy of Palisade's tables that nft has loaded from a file, such as /etc/nftables.conf. If Palisade itself has already
loaded its rules, it changes nothing, so running it again does no harm.

Example:

    palisade boot`,
		"debug bundle": `The bundle is a gzipped tar: status, problems and peers, config, metrics, the newest lines of the log, goroutines, heap, a CPU profile, and the rules in the kernel. It has the names and addresses of nodes and VMs, but no tokens, keys, passwords or queries of URLs.

Examples:

    palisade debug bundle
    palisade debug bundle --out /tmp/node-1.tar.gz
    palisade debug bundle --profile 30s
    palisade debug bundle --trace 5s`,
		"hook libvirt": `The package installs a script in /etc/libvirt/hooks/qemu.d/ that does the same with a smaller program, which starts faster. For "migrate begin", the command sends the domain's XML from standard input to the agent, and exits with 0 if the VM may migrate to this node. With 1, libvirt refuses the migration, and the VM keeps running where it is. For "prepare begin", it tells the agent which VM is about to start, and waits for half a second at most. For "start begin", it gives the VM's taps their saved blocks if the agent is down. For all other operations it exits with 0 at once. If the agent does not answer within hook_timeout, a fleet's member refuses the migration, unless [inventory.libvirt] in the config file has hook_strict = false. The command prints nothing to standard output, because libvirt would take that for the domain's new XML.

Example:

    virsh dumpxml web-7 | palisade hook libvirt web-7 migrate begin -`,
		"man": `Example:

    palisade man`,
		"node retire": `Examples:

    palisade node drain node-3 && palisade node retire node-3
    palisade node retire node-3 --force`,
		"settle": `After a restore or a recovery, nodes keep the restrictions that the fleet's state has lost: blocks, blocks on all VMs,
limits of quotas, gates and anti-spoofing. This command ends them. First look at them, and set again those that are to stay:

    palisade node ls
    palisade settle 2`,
		"recover": `The agent of this node must be stopped. Examples:

    palisade recover
    palisade recover --yes-lose-quorum 0123456789abcdef`,
		"restore": `The agent of this node must be stopped, or not be a member yet. Examples:

    palisade restore /var/backups/palisade/FILE.age --keep
    palisade restore fleet.age --identity key.txt --dry-run
    palisade restore fleet.age --passphrase-file pass --keep
    palisade restore fleet.age --identity key.txt --confirm-losses 3`,
	}
}

// aliases matches the aliases that kong writes after the name of a command.
var aliases = regexp.MustCompile(` \([^)]*\)`)

// PathOf returns the words of a command, from the name of the program on, without aliases.
func PathOf(n *kong.Node) string { return aliases.ReplaceAllString(n.FullPath(), "") }
