package test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// oldCustomers sets up the fleet that ends. Its account 7 is not the remaining fleet's, and only guest10 has its owner from the hypervisor.
const oldCustomers = `
palisade block add guest6 --reason abuse --wait
palisade vm set guest7 guest8 --owner 8
palisade block add 8 --account --reason unpaid --wait
palisade unblock guest8 --only --for 3d --wait
palisade vm set guest9 --owner 7
palisade block add guest9 --reason unpaid
palisade unblock guest9 --for 3d --wait
palisade quota set guest9 1TB --then block
palisade account set 7 --name Ann --email ann@example.com
printf '198.51.100.0/24\n' | palisade list put scanners -
palisade block add scanners --list --reason attack --wait
palisade exemption add 198.51.100.7 --list scanners --wait
for note in $(seq 15); do palisade account set 1 2 3 4 5 --note "$note" > /dev/null; done # so that this fleet has the longer log
`

// lateBlocks are not in the export, so they must end with the old fleet.
const lateBlocks = `
palisade block add 203.0.113.9 --wait
palisade block add --all-vms --port tcp/47113 --wait
palisade list patch scanners --add 203.0.113.10 --wait
`

// checkManyVMs has more VMs than fit into one request.
const checkManyVMs = `
for n in $(seq 400); do
	echo "{\"id\": \"many-$n\", \"name\": \"many-$n\", \"owner\": \"7\", \"phase\": \"running\"}" > "$NODE/vms.d/many-$n.json"
done
palisade check $TOKEN
rm "$NODE"/vms.d/many-*
`

const mergedCustomers = `
palisade account show old-7 | grep ann@example.com
palisade -o json quota show guest9 | jq -e '.terms | .bytes == 1e12 and .then == "block"'
palisade -o json block ls guest9 --state pending | jq -e '.items | length == 1'
palisade list show scanners --entries | grep -x 198.51.100.0/24
palisade -o json block ls scanners --list | jq -e '.items[0].exceptions[0].target.prefix == "198.51.100.7"'
palisade merge import old-fleet.json --account-prefix old- --vm-prefix pve-=pve-b- | grep 'added 0 VMs, 0 blocks, 0 exemptions, 0 accounts'
`

// TestTwoFleetsAreMerged follows the manual with two fleets of one node each, while all guests of the old one exchange packets.
func TestTwoFleetsAreMerged(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 2, Apart: 1, GuestsPerNode: 5})
	const remaining, old = "node-1", "node-2"
	steps := shellBlock.FindAllStringSubmatch(sectionOf(t, "../docs/guides/nodes.md", "Merge two fleets"), -1)
	if len(steps) != 4 {
		t.Fatalf("the recipe has %d blocks of commands, want export, import, check and join", len(steps))
	}
	token, err := l.Clients[remaining].CreateJoinToken(t.Context(), client.JoinTokenRequest{})
	if err != nil {
		t.Fatal(err)
	}
	sh := l.shellOn(t, token.Token)
	sh(remaining, "palisade vm set guest1 --owner 7; palisade block add 7 --account --reason unpaid --wait")
	sh(old, `edit_vms '.id |= sub("vm"; "pve-") | if .name == "guest10" then .owner = "7" else . end'`)
	l.startWithoutFleet(t, old)
	sh(old, "palisade init")
	l.Eventually(t, "the old fleet has its VMs", func() error {
		return errorUnless(strings.Contains(sh(old, "palisade vm ls || true"), "guest10"), "it lacks guest10")
	})
	sh(old, oldCustomers)
	flows, since := l.Flows(t), time.Now()
	blocked := slices.Concat(flows.UDP(fleet.Outside, "guest6"), flows.UDP(fleet.Outside, "guest7"))
	payers := slices.Concat(flows.UDP(fleet.Outside, "guest8"), flows.UDP(fleet.Outside, "guest9"))
	stranger := flows.UDP(fleet.Outside, "guest10")
	flows.Passing(slices.Concat(payers, stranger))

	sh(old, steps[0][1]+lateBlocks)
	late := regexp.MustCompile(`203\.0\.113\.9|203\.0\.113\.10|dport 47113`)
	if found := slices.Compact(slices.Sorted(slices.Values(late.FindAllString(l.Ruleset(t, old), -1)))); len(found) != 3 {
		t.Fatalf("the old kernel has only %q", found)
	}
	sh(remaining, steps[1][1])
	if err := l.KillAgent(t.Context(), old, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	sh(old, `edit_vms '.id |= sub("pve-"; "pve-b-")'`) // as the driver's prefix does. The admin forgets the owner of guest10
	const hit = "cut off by block b1 on account 7"
	if out := sh(old, steps[2][1]); !strings.Contains(out, "on joining, guest10 will be "+hit) || strings.Count(out, "cut off") != 1 {
		t.Errorf("check must name guest10 and no other VM:\n%s", out)
	}
	if out := sh(old, checkManyVMs); !strings.Contains(out, "and 381 more will be "+hit) {
		t.Errorf("check must count 401 VMs:\n%s", out)
	}
	l.startWithoutFleet(t, old) // on a real node, join starts the service
	out := sh(old, steps[3][1])
	named := regexp.MustCompile(`guest10.* is ` + hit + `.*if that is wrong: (.*)`).FindStringSubmatch(out)
	if named == nil || strings.Count(out, "if that is wrong") != 1 {
		t.Fatalf("join must name guest10 and no other VM:\n%s", out)
	}
	l.shows(t, remaining, remaining, "known_harm", named[1])
	l.AwaitApplied(t)
	flows.Silent(stranger, time.Now())
	sh(remaining, named[1]+mergedCustomers)
	flows.Passing(stranger)
	l.Eventually(t, "the harm is gone", func() error {
		p, absent := l.problem(t, remaining, remaining, "known_harm")
		return errorUnless(absent != nil, p.Text)
	})
	flows.Silent(blocked, since)
	flows.Lossless(payers)
	sh(remaining, "palisade unblock guest6 --wait; palisade unblock old-8 --account --wait")
	flows.Passing(blocked)
	l.Eventually(t, "the kernel has only this fleet's blocks", func() error {
		rules := l.Ruleset(t, old)
		return errorUnless(strings.Contains(rules, "198.51.100.") && !late.MatchString(rules), rules)
	})
}

// shellOn returns a function that runs commands on a node, with the paths of this fleet. All nodes share one working directory.
func (l *lab) shellOn(t *testing.T, token string) func(node, commands string) string {
	t.Helper()
	const prelude = `
palisade() {
	case $1 in init | check | join) set -- "$@" --config "$NODE/agent.toml" ;; esac
	"$BINARY" --socket "$SOCKET" "$@"
}
systemctl() { [ "$*" = "stop palisade" ]; } # the test has done that
edit_vms() { for vm in "$NODE"/vms.d/*.json; do jq "$1" "$vm" > edited && cat edited > "$vm"; done; }
`
	here := t.TempDir()
	return func(node, commands string) string {
		t.Helper()
		n, err := l.Node(node)
		if err != nil {
			t.Fatal(err)
		}
		script := fmt.Sprintf("cd %q\nNODE=%q BINARY=%q SOCKET=%q TOKEN=%q", here, n.Dir, l.Binary(node), n.Socket, token) + prelude +
			strings.ReplaceAll(commands, "/var/lib/palisade", filepath.Join(n.Dir, "data"))
		file := filepath.Join(here, "script.sh")
		if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd, err := l.Command(t.Context(), node, "bash", "-eu", "-o", "pipefail", file)
		if err != nil {
			t.Fatal(err)
		}
		out, err := cmd.CombinedOutput()
		t.Logf("%s# %s\n%s", node, strings.TrimSpace(commands), out)
		if err != nil {
			t.Fatal(err)
		}
		return string(out)
	}
}
