package networks

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
)

var update = flag.Bool("update", false, "write the table of networks into docs/guides/move.md")

// TestTheManualHasTheTable compares the manual with what the other tests of this file check.
func TestTheManualHasTheTable(t *testing.T) {
	const path = "../../docs/guides/move.md"
	const head = "| network | tunnel | after the move | after a restart there | after the old node has failed |\n"
	var rows strings.Builder
	for _, k := range kinds {
		fmt.Fprintf(&rows, "| %s | %s | %s | %s | %s |\n", k.name, map[bool]string{true: "yes", false: "no"}[k.link],
			k.moved, k.restarted, k.alone)
	}
	table := head + "|---|---|---|---|---|\n" + rows.String()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	old := regexp.MustCompile(regexp.QuoteMeta(head) + `(\|.*\n)*`).FindString(string(text))
	switch {
	case old == table:
	case *update && old != "":
		if err := os.WriteFile(path, []byte(strings.Replace(string(text), old, table, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("docs/guides/move.md lacks this table; run go test ./test/networks -run Manual -update\n%s", table)
	}
}

//test:long it tries each kind of network in turn
func TestSlowNetworksWithoutVLANs(t *testing.T) {
	t.Parallel()
	tryKinds(t, newSite(t, ""), false)
}

// TestReleaseNetworksWithVLANs runs in Debian's kernel, because the kernels of many test machines have no VLANs.
//
//test:norace it runs under emulation
func TestReleaseNetworksWithVLANs(t *testing.T) {
	t.Parallel()
	if !nstest.InDebian() {
		nstest.Debian{
			Modules:  []string{"veth", "nf_tables", "bridge", "8021q", "vxlan"},
			Programs: []string{binary(t), "bridge", "ping", "unshare", "mount", "hostname", "nice"},
			OwnClock: true,
		}.Run(t, "^"+t.Name()+"$")
		return
	}
	s := newSite(t, "")
	vms := tryKinds(t, s, true)

	v := vms["VLAN-aware, the VLAN is missing there"]
	ip(t, v.ns, "link add link eth0 name tagged up type vlan id 400", "addr add 10.140.0.99/24 dev tagged")
	if v.pings(t, otherVLANRouter) {
		t.Error("with a tag of its own, the VM reaches another VLAN through its link")
	}
	ip(t, v.ns, "link del tagged")
	batch(t, "bridge", s.ns(v.node), "vlan add dev "+v.tap+" vid 400 pvid untagged")
	v.await(t, "has no tunnel after an admin has changed its VLAN", func(d *document) bool { return len(d.Details.Move.Links) == 0 })
	v.reaches(t, outside, false)
	eventually(t, "the VM is in its new VLAN", func() error { return errorIf(!v.isIn(t, otherVLANRouter), "it is in "+v.bridge(t)) })
}

// tryKinds moves a VM of each kind of network, restarts it, and then lets node-1 fail. It returns the VMs by the names of their kinds.
func tryKinds(t *testing.T, s *site, vlans bool) map[string]*vm {
	t.Helper()
	tried, vms := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return k.vlans != vlans }), map[string]*vm{}
	for _, k := range tried {
		v := k.build(t, s)
		vms[k.name] = v
		v.start(t, "node-1")
		v.reaches(t, outside, true)
	}
	for _, k := range tried {
		v := vms[k.name]
		v.migrate(t, k.to)
		k.check(t, v, "after the move", k.moved)
		v.restart(t, k.restartOn)
		k.check(t, v, "after the restart", k.restarted)
		if k.link && k.alone == own {
			v.awaitLink(t, "node-1", "node-2")
		}
		if k.then != nil {
			k.then(t, v)
		}
	}
	for _, node := range nodes {
		if problems := s.problems(t, node); strings.Contains(problems, "vm_") || strings.Contains(problems, "guest_not_ready") {
			t.Errorf("%s: %s", node, problems)
		}
	}
	for line := range strings.Lines(in(t, s.router, "ip", "-brief", "link", "show", "type", "veth")) {
		if port, _, _ := strings.Cut(line, "@"); port == "up1" || strings.HasSuffix(port, "-node-1") {
			ip(t, s.router, "link set "+port+" down")
		}
	}
	for _, k := range tried {
		v := vms[k.name]
		if k.link && k.alone == nothing {
			v.await(t, "is known to be cut off", func(d *document) bool {
				return len(d.Details.Move.Links) == 1 && strings.Contains(d.Details.Move.Links[0].Why, "no other node there is known")
			})
		}
		k.check(t, v, "after node-1 has failed", k.alone)
	}
	return vms
}

// check fails unless a VM has a tunnel exactly if its kind needs one, and reaches what it should and nothing else.
func (k *kind) check(t *testing.T, v *vm, when string, want reach) {
	t.Helper()
	t.Log(k.name, when)
	v.await(t, fmt.Sprintf("has a tunnel: %v", k.link), func(d *document) bool { return len(d.Details.Move.Links) > 0 == k.link })
	v.reaches(t, outside, want == own)
	for _, router := range k.others {
		if want == foreign {
			eventually(t, k.name+" is in the new node's segment", func() error { return errorIf(!v.isIn(t, router), "no answer") })
		} else if v.isIn(t, router) {
			t.Errorf("%s, %s: the VM is in the segment of %s", k.name, when, router)
		}
	}
	if linked := strings.HasPrefix(v.bridge(t), "ps"); linked != k.link {
		t.Errorf("%s, %s: the VM is in the bridge %q", k.name, when, v.bridge(t))
	}
}

func errorIf(failed bool, text string) error {
	if failed {
		return errors.New(text)
	}
	return nil
}
