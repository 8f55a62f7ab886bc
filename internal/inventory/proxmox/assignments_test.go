package proxmox

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/inventory"
)

const bridgedGuest = "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n"

// listWith lists a node that has only the guest 100, and one more file.
func (n node) listWith(t *testing.T, conf, path, content string) []inventory.Seen {
	t.Helper()
	n.only(t, conf)
	if err := os.MkdirAll(filepath.Join(n.dir, filepath.Dir(path)), 0o700); err != nil {
		t.Fatal(err)
	}
	n.put(t, path, content)
	l, err := n.list()
	if err != nil {
		t.Fatal(err)
	}
	return l.VMs
}

func TestPrefixesOfIPFilter(t *testing.T) {
	for entries, want := range map[string]string{
		"2001:db8:1::/64\nfe80::/10":   "2001:db8:1::/64 nic",
		"192.0.2.0/26\n!192.0.2.16/28": "192.0.2.0/28 nic, 192.0.2.32/27 nic",
		"192.0.2.7/24":                 "192.0.2.0/24 allowed",
		"192.0.2.0/26\n!guest/unknown": "192.0.2.0/26 allowed",
	} {
		vm := copied(t, "pve1").listWith(t, bridgedGuest, "firewall/100.fw", "[IPSET ipfilter-net0]\n"+entries)[0]
		var got []string
		for _, a := range vm.Assignments {
			got = append(got, fmt.Sprintf("%s %s", a.Prefix, a.Use))
		}
		if strings.Join(got, ", ") != want || len(vm.NICs[0].Addresses) > 0 {
			t.Errorf("%q: %q and %v, want %s", entries, got, vm.NICs[0].Addresses, want)
		}
	}
}

func TestAGuestDoesNotHoldItsIPv4Subnet(t *testing.T) {
	const conf = bridgedGuest + "ipconfig0: ip=192.0.2.7/26\n"
	vm := copied(t, "pve1").listWith(t, conf, "firewall/100.fw", "[IPSET ipfilter-net0]\n192.0.2.0/26")[0]
	if len(vm.Assignments) != 1 || vm.Assignments[0].Held() {
		t.Errorf("assigned: %v", vm.Assignments)
	}
}

func TestADamagedIPAMIsReported(t *testing.T) {
	vm := copied(t, "pve1").listWith(t, bridgedGuest, "sdn/pve-ipam-state.json", `{"zones":`)[0]
	if !strings.Contains(vm.AddressError, "pve-ipam-state.json") {
		t.Errorf("the error is %q", vm.AddressError)
	}
}

func TestOwnerFromPools(t *testing.T) {
	const users = "user:root@pam:1:0:::::\n\npool:other::1000,10::\npool:clients/acct-42/web:a%3A b:101,100:local:\n"
	for pattern, want := range map[string]string{
		"": "tagged", "*": "clients", "clients/*": "acct-42", "clients/acct-*": "42", "x*": "tagged",
	} {
		n := copied(t, "pve1")
		n.ownerPool, n.ownerTag = pattern, "owner-"
		if got := n.listWith(t, "tags: owner-tagged\n", "user.cfg", users)[0].Owner; got != want {
			t.Errorf("%q: owner %q, want %q", pattern, got, want)
		}
	}
	if _, err := (&Config{OwnerPool: "clients"}).Open(inventory.Node{}); err == nil || !strings.Contains(err.Error(), "owner_pool") {
		t.Errorf("a pattern without a star: %v", err)
	}
}

func TestATemplateIsOnlyListedIfItRuns(t *testing.T) {
	for sockets, want := range map[string]int{"": 0, "0: 2 0 10000 1 1 7 /var/run/qemu-server/100.qmp\n": 1} {
		if vms := copied(t, "pve1").listWith(t, bridgedGuest+"template: 1\n", "unix", sockets); len(vms) != want {
			t.Errorf("with the sockets %q: %+v", sockets, vms)
		}
	}
}
