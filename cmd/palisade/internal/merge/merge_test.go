package merge

import (
	"testing"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestAnImportedExemptionFreesNoMoreThanTheOriginal(t *testing.T) {
	type cause = wire.ExemptionCause
	list, smtp := &client.Target{List: "l"}, []client.Port{{Protocol: "tcp", From: 25}}
	for name, c := range map[string]struct {
		wire.Exemption
		complete bool
	}{
		"a reason":               {wire.Exemption{From: cause{Reason: "unpaid"}}, true},
		"bans":                   {wire.Exemption{From: cause{Reason: "attack", Bans: true}}, true},
		"a list":                 {wire.Exemption{From: cause{On: list}}, true},
		"a port":                 {wire.Exemption{From: cause{On: &client.Target{AllVMs: true}, Ports: smtp}, WhileBlocked: true}, true},
		"one reason on a list":   {wire.Exemption{From: cause{On: list, Reason: "legal"}}, false},
		"a prefix":               {wire.Exemption{From: cause{On: &client.Target{Prefix: "192.0.2.0/24"}}}, false},
		"not all blocks":         {wire.Exemption{StillApplies: []string{"b1"}}, false},
		"only present blocks":    {wire.Exemption{WhileBlocked: true}, false},
		"a paused list":          {wire.Exemption{Subject: *list}, false},
		"a paused block for all": {wire.Exemption{Subject: client.Target{AllVMs: true}}, false},
		"one block":              {wire.Exemption{From: cause{Block: "b1"}}, false},
		"one author":             {wire.Exemption{From: cause{Author: "policy:p"}}, false},
		"up to a rate":           {wire.Exemption{From: cause{Incident: "mail", Rate: 9}}, false},
		"one destination":        {wire.Exemption{From: cause{Incident: "mail", Remote: "192.0.2.1"}}, false},
	} {
		if _, complete := grantOf(&c.Exemption); complete != c.complete {
			t.Errorf("%s: a plain request is enough: %t, want %t", name, complete, c.complete)
		}
	}
}

func TestADeclaredVMIsTheImportedOneOnlyIfAllItsDataMatch(t *testing.T) {
	one, other := []string{"192.0.2.1"}, []string{"192.0.2.2"}
	for name, c := range map[string]struct {
		known, imported client.VM
		same            bool
	}{
		"imported before":           {client.VM{Name: "a", Owner: "o", Declared: one}, client.VM{Name: "a", Owner: "o", Declared: one}, true},
		"gone, and imported before": {client.VM{Declared: []string{}}, client.VM{State: "gone", Declared: one}, true},
		"another address":           {client.VM{Declared: one}, client.VM{Declared: other}, false},
		"another name":              {client.VM{Name: "a"}, client.VM{Name: "b"}, false},
		"another owner":             {client.VM{Owner: "o"}, client.VM{Owner: "p"}, false},
	} {
		if got := sameVM(&c.known, &c.imported); got != c.same {
			t.Errorf("%s: sameVM is %v", name, got)
		}
	}
}

func TestAnImportedBlockStaysOnItsAddress(t *testing.T) {
	if r := new(merger).requestFor(&client.Block{Target: client.Target{Prefix: "192.0.2.7"}}); !r.KeepOnAddress {
		t.Errorf("the copy may end when the address changes hands: %+v", r)
	}
}
