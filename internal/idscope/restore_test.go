package idscope

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWhichPrefixARestoredMachineTakes(t *testing.T) {
	state, reinstalled := fsmtest.New(t), pve("node-new", "pve-")
	add := func(node, prefix string, mac fsm.MAC) *fsm.View {
		state.Apply(fsm.PutNode{Node: fsm.Node{ID: node, Format: Format, IDScopes: []fsm.IDScope{pve("node-"+node, prefix)}}})
		state.Apply(fsm.ObserveVM{ID: prefix + "100", Node: node, Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: mac}}})
		return state.View()
	}
	none, one, two := state.View(), add("n2", "b-", fsm.MAC{2, 2}), add("n1", "pve-", fsm.MAC{2, 1})
	ofSecond := map[string][]fsm.MAC{"100": {{2, 2}}}
	for name, c := range map[string]struct {
		backup  *fsm.View
		machine Machine
		want    string // "" for a refusal
	}{
		"no scopes":         {none, Machine{Scope: reinstalled, Name: "spare"}, "pve-"},
		"no choice":         {one, Machine{Scope: reinstalled, Name: "spare"}, "b-"},
		"the same CA":       {two, Machine{Scope: pve("node-n2", "pve-"), Name: "n1"}, "b-"},
		"the same name":     {two, Machine{Scope: reinstalled, Name: "n2"}, "b-"},
		"the same address":  {two, Machine{Scope: reinstalled, Name: "spare", Replaced: []string{"n2"}}, "b-"},
		"the same VM":       {two, Machine{Scope: reinstalled, Name: "spare", MACs: ofSecond}, "b-"},
		"nothing in common": {two, Machine{Scope: reinstalled, Name: "spare"}, ""},
		"a contradiction":   {two, Machine{Scope: reinstalled, Name: "n1", MACs: ofSecond}, ""},
	} {
		got, err := c.machine.PrefixIn(c.backup)
		if got != c.want || got == "" && !strings.Contains(err.Error(), `"b-" for n2; "pve-" for n1`) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
