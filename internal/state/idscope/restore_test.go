package idscope_test

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func pve(scope, prefix string) fsm.IDScope {
	return fsm.IDScope{Driver: "proxmox", Prefix: prefix, Scope: scope}
}

func TestWhichPrefixARestoredMachineTakes(t *testing.T) {
	state, reinstalled := fsmtest.New(t), pve("node-new", "pve-")
	add := func(node, prefix string, mac fsm.MAC) *fsm.View {
		state.Apply(fsm.PutNode{Node: fsm.Node{ID: node, Format: fsm.Format, IDScopes: []fsm.IDScope{pve("node-"+node, prefix)}}})
		state.Apply(fsm.ObserveVM{ID: prefix + "100", Node: node, Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: mac}}})
		return state.View()
	}
	none, one, two := state.View(), add("n2", "b-", fsm.MAC{2, 2}), add("n1", "pve-", fsm.MAC{2, 1})
	ofSecond := map[string][]fsm.MAC{"100": {{2, 2}}}
	for name, c := range map[string]struct {
		backup  *fsm.View
		machine idscope.Machine
		want    string // "" for a refusal
	}{
		"no scopes":         {none, idscope.Machine{Scope: reinstalled, Name: "spare"}, "pve-"},
		"no choice":         {one, idscope.Machine{Scope: reinstalled, Name: "spare"}, "b-"},
		"the same CA":       {two, idscope.Machine{Scope: pve("node-n2", "pve-"), Name: "n1"}, "b-"},
		"the same name":     {two, idscope.Machine{Scope: reinstalled, Name: "n2"}, "b-"},
		"the same address":  {two, idscope.Machine{Scope: reinstalled, Name: "spare", Replaced: []string{"n2"}}, "b-"},
		"the same VM":       {two, idscope.Machine{Scope: reinstalled, Name: "spare", MACs: ofSecond}, "b-"},
		"nothing in common": {two, idscope.Machine{Scope: reinstalled, Name: "spare"}, ""},
		"an unrelated VM":   {one, idscope.Machine{Scope: reinstalled, Name: "spare", MACs: map[string][]fsm.MAC{"100": {{2, 9}}}}, ""},
		"a contradiction":   {two, idscope.Machine{Scope: reinstalled, Name: "n1", MACs: ofSecond}, ""},
	} {
		got, err := c.machine.PrefixIn(c.backup)
		if got != c.want || got == "" && !strings.Contains(err.Error(), `"b-" for n2`) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestAJoiningMachineTakesThePrefixOfItsLostVMs(t *testing.T) {
	fleet := apitest.NewUpgraded(t, fsm.Format)
	fleet.Admit("n2")
	fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: "n2", Format: fsm.Format, IDScopes: []fsm.IDScope{pve("node-b", "b-")}}})
	fleet.Apply(fsm.ObserveVM{ID: "b-100", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: fsm.MAC{2, 2}}}})
	want := func(when string, mac fsm.MAC, want string) {
		t.Helper()
		machine := &idscope.Machine{Scope: pve("node-new", "pve-"), MACs: map[string][]fsm.MAC{"100": {mac}}}
		if got := idscope.UsageOf(fleet.View()).PrefixOfLost(machine); got != want {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	want("the node is a member", fsm.MAC{2, 2}, "")
	fleet.Apply(fsm.RetireNode{ID: "n2", Force: true})
	want("the node is retired", fsm.MAC{2, 2}, "b-")
	want("another VM 100", fsm.MAC{2, 3}, "")
	busy := &idscope.Machine{Scope: pve("node-new", "pve-"), MACs: map[string][]fsm.MAC{"100": {{2, 2}}, "101": {{2, 4}}}}
	if got := idscope.UsageOf(fleet.View()).PrefixOfLost(busy); got != "" {
		t.Errorf("only half of the machine's VMs were lost, but it takes the prefix %q", got)
	}
	fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format, IDScopes: []fsm.IDScope{pve("node-a", "b-")}}})
	want("a member has the prefix", fsm.MAC{2, 2}, "")
}
