package test

import (
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// saidToBeCutOff returns the names of the guests that are cut off according to the API, in the order of the fleet. It checks that the
// answer is the same wherever it is shown.
func (l *lab) saidToBeCutOff(t *testing.T) (names []string) {
	t.Helper()
	table := l.on(t, "node-1", "", 0, "vm", "ls")
	online := map[string]bool{}
	for _, g := range l.Guests() {
		cut := l.verdictOn(t, g) == wire.VerdictCutOff
		if cut {
			names = append(names, g.Name)
		}
		online[g.Owner] = online[g.Owner] || !cut
		for line := range strings.Lines(table) {
			if strings.HasPrefix(line, g.VM+" ") && strings.Contains(line, "cut off") != cut {
				t.Errorf("vm ls says %q, and the API that cut off is %v", line, cut)
			}
		}
	}
	for _, owner := range customers {
		account, err := l.Clients["node-1"].Account(t.Context(), owner)
		if err != nil || (account.Restriction.Verdict != wire.VerdictCutOff) != online[owner] {
			t.Errorf("the account %s is %+v (%v), and the VMs that are cut off are %q", owner, account.Restriction, err, names)
		}
	}
	return names
}

// verdictOn returns the verdict on a guest, and checks that its own route, explain and its addresses agree with it.
func (l *lab) verdictOn(t *testing.T, g fleet.Guest) wire.Verdict {
	t.Helper()
	api := l.Clients["node-1"]
	vm, err := api.VM(t.Context(), g.VM)
	if err != nil {
		t.Fatal(err)
	}
	want := vm.Restriction
	r, err := api.Restriction(t.Context(), client.Target{VM: g.VM})
	if err != nil || r.Verdict != want.Verdict || !slices.Equal(r.By, want.By) {
		t.Errorf("%s is %s, and its restriction says %s, %v", g.Name, want.Text(), r.Text(), err)
	}
	if why, err := api.ExplainVM(t.Context(), g.VM); err != nil || why.Restriction.Verdict != want.Verdict || len(why.Holds) != len(want.By) {
		t.Errorf("%s is %s, and explain says %+v, %v", g.Name, want.Text(), why, err)
	}
	for _, address := range vm.Addresses {
		if !strings.HasSuffix(address, "/32") || want.Verdict != wire.VerdictCutOff {
			continue
		}
		if r, err := api.Restriction(t.Context(), client.Target{Prefix: address}); err != nil || r.Verdict == wire.VerdictOnline {
			t.Errorf("%s is cut off, and its address %s is %s, %v", g.Name, address, r.Text(), err)
		}
	}
	return want.Verdict
}
