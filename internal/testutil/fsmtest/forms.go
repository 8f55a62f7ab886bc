package fsmtest

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// What the state of NewForForms has.
const (
	FormVM      = "web"
	FormAccount = "acct"
	FormAddress = "203.0.113.10" // of FormVM
	FormList    = "scanners"     // has 198.51.100.0/24
)

// Form is one legal combination of a target and terms.
type Form struct {
	Target string // the kind of target, such as "vm"
	Terms  string // such as "ports 25 out"
	Add    fsm.AddBlock
	Block  *fsm.Block // what Add makes in the state of NewForForms. All forms have the same id
}

func (f Form) String() string { return f.Target + ": " + f.Terms }

// NewForForms returns a state without blocks, to which each of Forms can be added.
func NewForForms(t testing.TB) *State {
	t.Helper()
	s := New(t)
	s.Apply(fsm.DeclareVM{ID: FormVM, Owner: FormAccount, Addresses: prefixes(FormAddress + "/32")})
	s.Apply(fsm.BeginList{Upload: "u", Name: FormList})
	s.Apply(fsm.AddListChunk{Upload: "u", Prefixes: fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.0/24"))})
	s.Apply(fsm.CommitList{Upload: "u"})
	return s
}

// Forms returns sample terms on every kind of target for which the state accepts them. They include every fsm.Shape.
func Forms(t testing.TB) (forms []Form) {
	t.Helper()
	view := NewForForms(t).View()
	for _, target := range []struct {
		name string
		fsm.Target
	}{
		{"vm", fsm.Target{VM: FormVM}}, {"account", fsm.Target{Account: FormAccount}},
		{"address", fsm.Target{Prefix: netip.MustParsePrefix(FormAddress + "/32")}}, {"list", fsm.Target{List: FormList}},
		{"all VMs", fsm.Target{AllVMs: true}}, {"to vm", fsm.Target{ToVM: FormVM}}, {"to account", fsm.Target{ToAccount: FormAccount}},
	} {
		for _, terms := range sampleTerms() {
			op := fsm.AddBlock{Target: target.Target, Terms: terms.Terms, Reason: fsm.ReasonAbuse}
			if res, _ := view.Try(fsm.Command{Time: time.Now(), Actor: "test", Op: op, Format: fsm.Format}); res.Err == nil {
				forms = append(forms, Form{Target: target.name, Terms: terms.name, Add: op, Block: res.Block})
			}
		}
	}
	return forms
}

type namedTerms struct {
	name string
	fsm.Terms
}

func sampleTerms() []namedTerms {
	tcp := func(first, last uint16) []fsm.PortRange {
		return []fsm.PortRange{{Protocol: 6, First: first, Last: last}}
	}
	oneMbit := fsm.Rate{Bits: 1e6}
	host, network := &fsm.Senders{Prefixes: prefixes("198.51.100.7/32")}, &fsm.Senders{Prefixes: prefixes("198.51.100.0/24")}
	list := &fsm.Senders{List: FormList}
	return []namedTerms{
		{"drop", fsm.Terms{}},
		{"drop in", fsm.Terms{Direction: fsm.In}},
		{"drop out", fsm.Terms{Direction: fsm.Out}},
		{"new only", fsm.Terms{NewOnly: true}},
		{"reject", fsm.Terms{Kind: fsm.Reject}},
		{"reject in", fsm.Terms{Kind: fsm.Reject, Direction: fsm.In}},
		{"redirect", fsm.Terms{Kind: fsm.Redirect}},
		{"25 out", fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: tcp(25, 25)}},
		{"25 both", fsm.Terms{Kind: fsm.Ports, Ports: tcp(25, 25)}},
		{"22 in", fsm.Terms{Kind: fsm.Ports, Direction: fsm.In, Ports: tcp(22, 22)}},
		{"22 out", fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: tcp(22, 22)}},
		{"1-1024 out", fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: tcp(1, 1024)}},
		{"tcp out", fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: tcp(0, 0)}},
		{"25 out public", fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: tcp(25, 25), PublicOnly: true}},
		{"1mbit", fsm.Terms{Kind: fsm.Limit, Rate: oneMbit}},
		{"1mbit out", fsm.Terms{Kind: fsm.Limit, Direction: fsm.Out, Rate: oneMbit}},
		{"100mbit", fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 100e6}}},
		{"500pps", fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 500}}},
		{"1mbit public", fsm.Terms{Kind: fsm.Limit, Rate: oneMbit, PublicOnly: true}},
		{"gate", fsm.Terms{Kind: fsm.Gate}},
		{"gate 500pps", fsm.Terms{Kind: fsm.Gate, Rate: fsm.Rate{Packets: 500}}},
		{"from host", fsm.Terms{From: host}},
		{"from network", fsm.Terms{From: network}},
		{"from list", fsm.Terms{From: list}},
		{"new from list", fsm.Terms{From: list, NewOnly: true}},
		{"22 from host", fsm.Terms{Kind: fsm.Ports, Ports: tcp(22, 22), From: host}},
		{"22 from list", fsm.Terms{Kind: fsm.Ports, Ports: tcp(22, 22), From: list}},
		{"22 except host", fsm.Terms{Kind: fsm.Ports, Ports: tcp(22, 22), ExceptFrom: host}},
		{"22 except network", fsm.Terms{Kind: fsm.Ports, Ports: tcp(22, 22), ExceptFrom: network}},
		{"22 except list", fsm.Terms{Kind: fsm.Ports, Ports: tcp(22, 22), ExceptFrom: list}},
	}
}

func prefixes(one string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(one)} }

// PairTable compares each form with the others on the same target, and returns a line for each form a, with the forms b for which
// related(a, b) is true. It leaves out accounts and addresses, whose terms are those of VMs.
func PairTable(t testing.TB, related func(a, b Form) bool) string {
	t.Helper()
	var table strings.Builder
	forms := Forms(t)
	for _, a := range forms {
		if a.Block.Target.Receiver().Account != "" || a.Block.Target.Prefix.IsValid() {
			continue
		}
		var names []string
		for _, b := range forms {
			if b.Target == a.Target && related(a, b) {
				names = append(names, b.Terms)
			}
		}
		fmt.Fprintln(&table, strings.TrimSpace(fmt.Sprintf("%-28s| %s", a, strings.Join(names, ", "))))
	}
	return table.String()
}
