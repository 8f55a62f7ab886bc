package httpapi

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func onNode(id, node, mac, owner string, addresses ...string) []fsm.Op {
	m, err := fsm.ParseMAC(mac)
	if err != nil {
		panic(err)
	}
	nic := fsm.NIC{MAC: m, Tap: "tap-" + id}
	for _, a := range addresses {
		nic.Addresses = append(nic.Addresses, netip.MustParseAddr(a))
	}
	return []fsm.Op{fsm.ObserveVM{ID: id, Node: node, Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{nic}},
		fsm.DeclareVM{ID: id, Owner: owner}}
}

// TestABlockIsNotInForceWithoutTheNodeOfTheVM: receipts of other nodes do not cut a VM off.
func TestABlockIsNotInForceWithoutTheNodeOfTheVM(t *testing.T) {
	f := newFleet(t, "n2", "n3")
	f.Apply(fsm.Batch{Ops: onNode("web", "n3", "52:54:00:00:00:01", "acct-1", "203.0.113.7")})
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = true, false })
	s := newServer(t, f)
	add := request{method: "POST", path: "/v1/blocks?wait=enforced&timeout=200ms", body: `{"target":{"vm":"web"}}`}
	b := decode[wire.Block](t, s.do(t, add), 202)
	if len(b.NotCutOff) != 1 || b.NotCutOff[0].VM != "web" || b.NotCutOff[0].Node != "n3" ||
		!strings.Contains(b.NotCutOff[0].Why, "systemctl start palisade") {
		t.Errorf("not cut off: %+v", b.NotCutOff)
	}
	if r := decode[wire.Receipts](t, s.do(t, request{method: "GET", path: "/v1/blocks/" + b.ID + "/receipts"}), 200); r.Complete ||
		len(r.NotCutOff) != 1 {
		t.Errorf("the receipts say %+v", r)
	}
	preview := decode[wire.Preview](t,
		s.do(t, request{method: "POST", path: "/v1/blocks?dry_run=true", body: `{"target":{"account":"acct-1"}}`}), 200)
	if b := preview.Would.Block; b == nil || len(b.NotCutOff) != 1 {
		t.Errorf("the preview says %+v", b)
	}
	if vm := decode[wire.VMDetail](t, s.do(t, request{method: "GET", path: "/v1/vms/web"}), 200); !strings.Contains(vm.Restriction.NotInForce,
		"does not answer") {
		t.Errorf("the VM is shown as %+v", vm.Restriction)
	}
	if e := explained(t, s, "vm=web"); len(e.Holds) != 1 || !strings.Contains(e.NotInForce, "does not answer") {
		t.Errorf("explained as %+v", e)
	}
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = false, true })
	if b := decode[wire.Block](t, s.do(t, add), 201); len(b.NotCutOff) != 0 {
		t.Errorf("with all nodes: %+v", b.NotCutOff)
	}
	// A block that the node's kernel has confirmed stays in force while the agent is down.
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = true, false })
	if b := decode[wire.Block](t, s.do(t, request{method: "GET", path: "/v1/blocks/" + b.ID}), 200); len(b.NotCutOff) != 0 {
		t.Errorf("after a receipt: %+v", b.NotCutOff)
	}
}

// TestANICOfItsOwn: the packets of a VM with a NIC of its own (PCI passthrough) do not pass the node's kernel, so a block can't
// stop them.
func TestANICOfItsOwn(t *testing.T) {
	f := newFleet(t, "n2")
	ops := onNode("web", "n2", "52:54:00:00:00:01", "acct-1", "203.0.113.7")
	seen := ops[0].(fsm.ObserveVM) //nolint:forcetypeassert // onNode puts it first
	seen.NICs[0].Network = fsm.NetworkHostdev
	f.Apply(fsm.Batch{Ops: ops})
	s := newServer(t, f)
	b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"}}`}), 201)
	vm := decode[wire.VMDetail](t, s.do(t, request{method: "GET", path: "/v1/vms/web"}), 200)
	if len(b.NotCutOff) != 1 || !strings.Contains(vm.Restriction.NotInForce, "hostdev") {
		t.Errorf("the block says %+v, the VM %+v", b.NotCutOff, vm.Restriction)
	}
}

// TestABlockThatCoversNobody: the answer says so if a block is on a VM without an interface, or on a mistyped account.
func TestABlockThatCoversNobody(t *testing.T) {
	f := newFleet(t, "n2")
	f.Apply(fsm.ObserveVM{ID: "bare", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1})
	f.Apply(fsm.DeclareVM{ID: "bare", Owner: "acct-1001"})
	s := newServer(t, f)
	b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks?wait=enforced&timeout=200ms",
		body: `{"target":{"vm":"bare"}}`}), 202)
	if len(b.NotCutOff) != 1 || !strings.Contains(b.NotCutOff[0].Why, "no interface") {
		t.Errorf("not cut off: %+v", b.NotCutOff)
	}
	if vm := decode[wire.VMDetail](t, s.do(t, request{method: "GET", path: "/v1/vms/bare"}),
		200); !strings.Contains(vm.Restriction.NotInForce, "no interface") {
		t.Errorf("the VM is shown as %+v", vm.Restriction)
	}
	for sent, want := range map[string]string{
		"act-1001": "covers no VM now; accounts with a similar id: acct-1001", "ACCT-1001": "similar id: acct-1001", "other": "covers no VM now",
		"acct-1001\\u00a0": "", "acct-1001": "",
	} {
		b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"account":"` + sent + `"}}`}), 201)
		if (want == "") != (b.Warning == "") || !strings.Contains(b.Warning, want) {
			t.Errorf("%q: the warning is %q, want %q", sent, b.Warning, want)
		}
	}
}

// TestBulkWarnsInShort: a dry run of one block names accounts with a similar id, an element of a bulk request does not.
func TestBulkWarnsInShort(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.DeclareVM{ID: "web", Owner: "acct-1001"})
	s := newServer(t, f)
	const body, warning = `{"target":{"account":"act-1001"}}`, "account act-1001 covers no VM now"
	one := decode[wire.Preview](t, s.do(t, request{method: "POST", path: "/v1/blocks?dry_run=true", body: body}), 200)
	if got := one.Would.Block.Warning; got != warning+"; accounts with a similar id: acct-1001" {
		t.Errorf("a dry run warns: %q", got)
	}
	for _, query := range []string{"?dry_run=true", ""} {
		if many, _ := bulk(t, s, query, body, 200); many[0].Block.Warning != warning {
			t.Errorf("a bulk request%s warns: %q", query, many[0].Block.Warning)
		}
	}
}

// TestAnAccountWhoseVMsAreGone: the warning suggests neither the account itself nor others without VMs.
func TestAnAccountWhoseVMsAreGone(t *testing.T) {
	f := newFleet(t)
	for _, owner := range []string{"acct-1", "acct-2"} {
		f.Apply(fsm.Batch{Ops: onNode("of-"+owner, "n1", "52:54:00:00:00:01", owner)})
		f.Apply(fsm.ObserveVM{ID: "of-" + owner, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	}
	s := newServer(t, f)
	b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"account":"acct-1"}}`}), 201)
	if b.Warning != "account acct-1 covers no VM now" {
		t.Errorf("the warning is %q", b.Warning)
	}
}

// TestAnAddressIsNotInForceWithoutTheNodeOfItsVM: a block on an address or a list is not in force either while the node of the VM does not
// answer.
func TestAnAddressIsNotInForceWithoutTheNodeOfItsVM(t *testing.T) {
	f := newFleet(t, "n2", "n3")
	f.Apply(fsm.Batch{Ops: onNode("web", "n3", "52:54:00:00:00:01", "acct-1", "203.0.113.7")})
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = true, false })
	s := newServer(t, f)
	f.Apply(fsm.DescribeList{Name: "feed"})
	f.Apply(fsm.PatchList{Name: "feed", Add: fsm.AppendPacked(nil, mustPrefix(t, "203.0.113.0/28"))})
	for target, status := range map[string]int{`{"prefix":"203.0.113.7"}`: 202, `{"list":"feed"}`: 202, `{"prefix":"203.0.113.99"}`: 201} {
		b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks?wait=enforced&timeout=200ms",
			body: `{"target":` + target + `}`}), status)
		if open := len(b.NotCutOff) == 1 && b.NotCutOff[0].VM == "web"; open != (status == 202) {
			t.Errorf("%s: not cut off: %+v", target, b.NotCutOff)
		}
	}
}

// TestABlockNamesTheOtherVMsThatItCuts covers two VMs with the same address. Kernels drop packets by address, so a block on one VM also
// cuts off the other.
func TestABlockNamesTheOtherVMsThatItCuts(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.Batch{Ops: slices.Concat(onNode("web", "n1", "52:54:00:00:00:01", "a", "203.0.113.7"),
		onNode("twin", "n1", "52:54:00:00:00:02", "b", "203.0.113.7"), onNode("mate", "n1", "52:54:00:00:00:01", "a", "203.0.113.8"))})
	s := newServer(t, f)
	for target, want := range map[string]string{
		`{"vm":"web"}`: "this also cuts twin, because of", `{"account":"a"}`: "this also cuts twin, because of",
		`{"vm":"twin"}`: "this also cuts web, because of",
	} {
		preview := decode[wire.Preview](t, s.do(t, request{method: "POST", path: "/v1/blocks?dry_run=true", body: `{"target":` + target + `}`}),
			200)
		b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":` + target + `}`}), 201)
		if !strings.HasPrefix(b.Warning, want) || preview.Would.Block.Warning != b.Warning {
			t.Errorf("%s: the warning is %q, in the preview %q; want %q", target, b.Warning, preview.Would.Block.Warning, want)
		}
	}
}

// TestIDsAreTrimmed checks that an id with a trailing space does not create a second account.
func TestIDsAreTrimmed(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s := newServer(t, f)
	if a := decode[wire.Account](t, s.do(t, request{method: "PUT", path: "/v1/accounts/acct-1%20", body: `{"note":"x"}`}),
		200); a.ID != "acct-1" {
		t.Errorf("the account is %q", a.ID)
	}
	if vm := decode[wire.VM](t, s.do(t, request{method: "PUT", path: "/v1/vms/vm-1%20", body: `{"owner":"acct-1 "}`}), 200); vm.ID != "vm-1" ||
		vm.Owner != "acct-1" {
		t.Errorf("the VM is %q of %q", vm.ID, vm.Owner)
	}
	if g := decode[wire.Guard](t, s.do(t, request{method: "POST", path: "/v1/guards", body: `{"vm":"web "}`}), 201); g.VM != "vm-1" {
		t.Errorf("the guard is of %q", g.VM)
	}
}

// TestWhatIsStoppedOfAVM checks the texts that say which traffic of a VM is blocked.
func TestWhatIsStoppedOfAVM(t *testing.T) {
	for body, want := range map[string]string{
		`{"target":{"vm":"web"}}`:                                                        "full",
		`{"target":{"vm":"web"},"kind":"ports","ports":["tcp/25"]}`:                      "partial: mail closed",
		`{"target":{"vm":"web"},"kind":"limit","rate":{"bits_per_second":10000000}}`:     "partial: 10 Mbit/s",
		`{"target":{"vm":"web"},"direction":"out"}`:                                      "partial: outgoing closed",
		`{"target":{"prefix":"203.0.113.0/24"}}`:                                         "partial: IPv4 closed",
		`{"target":{"prefix":"198.51.100.0/24"}}`:                                        "none",
		`{"target":{"vm":"other"}}`:                                                      "partial: IPv4 closed",
		`{"target":{"vm":"web"},"kind":"ports","ports":["udp/53","tcp/80-81"]}`:          "partial: tcp/80-81, udp/53 closed",
		`{"target":{"prefix":"2001:db8::7"},"direction":"in"}`:                           "partial: IPv6 incoming closed",
		`{"target":{"account":"a"},"kind":"ports","ports":["tcp/25"],"direction":"out"}`: "partial: mail out closed",
	} {
		f := newFleet(t)
		f.Apply(fsm.Batch{Ops: slices.Concat(onNode("web", "n1", "52:54:00:00:00:01", "a", "203.0.113.7", "2001:db8::7"),
			onNode("other", "n1", "52:54:00:00:00:02", "b", "203.0.113.7"))})
		s := newServer(t, f)
		decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: body}), 201)
		vm := decode[wire.VMDetail](t, s.do(t, request{method: "GET", path: "/v1/vms/web"}), 200)
		got := vm.Restriction.Level
		if len(vm.Restriction.What) > 0 {
			got += ": " + strings.Join(vm.Restriction.What, "; ")
		}
		if got != want || vm.Blocked != (want != "none") {
			t.Errorf("%s: %s (blocked %t), want %s", body, got, vm.Blocked, want)
		}
		if len(vm.Restriction.Effects) != len(vm.Restriction.What) {
			t.Errorf("%s: fields %+v for %q", body, vm.Restriction.Effects, vm.Restriction.What)
		}
	}
}

// TestWhatIsStoppedOfAVMInFields: a page in another language makes its texts from these fields.
func TestWhatIsStoppedOfAVMInFields(t *testing.T) {
	addresses := []string{"203.0.113.7", "203.0.113.8", "203.0.113.9", "203.0.113.10", "2001:db8::7"}
	for body, want := range map[string]string{
		`{"target":{"vm":"web"},"kind":"ports","ports":["tcp/25"],"direction":"out"}`: `{"shape":"ports","kind":"ports","direction":"out","ports":[{"protocol":"tcp","from":25,"to":25}]}`,
		`{"target":{"vm":"web"},"kind":"limit","rate":{"bits_per_second":10000000}}`:  `{"shape":"limit","kind":"limit","direction":"both","rate":{"bits_per_second":10000000}}`,
		`{"target":{"prefix":"203.0.113.0/24"},"direction":"in"}`:                     `{"shape":"drop","kind":"drop","direction":"in","family":"ipv4"}`,
		`{"target":{"prefix":"203.0.113.7"}}`:                                         `{"shape":"drop","kind":"drop","direction":"both","addresses":["203.0.113.7"]}`,
		`{"target":{"vm":"other"}}`:                                                   `{"shape":"drop","kind":"drop","direction":"both","addresses":["203.0.113.7","203.0.113.8","203.0.113.9"],"more_addresses":1}`,
	} {
		f := newFleet(t)
		f.Apply(fsm.Batch{Ops: slices.Concat(onNode("web", "n1", "52:54:00:00:00:01", "a", append(addresses, "203.0.113.11")...),
			onNode("other", "n1", "52:54:00:00:00:02", "b", addresses[:4]...))})
		s := newServer(t, f)
		decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: body}), 201)
		vm := decode[wire.VMDetail](t, s.do(t, request{method: "GET", path: "/v1/vms/web"}), 200)
		if got, err := json.Marshal(vm.Restriction.Effects); err != nil || string(got) != "["+want+"]" {
			t.Errorf("%s: %s, %v; want %s", body, got, err, want)
		}
	}
}

// TestForgettingAVM: a VM that runs can't be forgotten, and a block on a forgotten VM says that its target is gone.
func TestForgettingAVM(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.Batch{Ops: onNode("web", "n1", "52:54:00:00:00:01", "a", "203.0.113.7")})
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
	s := newServer(t, f)
	b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"}}`}), 201)
	forget := request{method: "DELETE", path: "/v1/vms/web"}
	if p := decode[wire.Problem](t, s.do(t, forget), 409); p.Code != wire.CodeConflict {
		t.Errorf("one that runs: %+v", p)
	}
	f.Apply(fsm.ObserveVM{ID: "web", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	vm := decode[wire.VMDetail](t, s.do(t, request{method: "GET", path: "/v1/vms/web"}), 200)
	if vm.State != "gone" || vm.GoneAt.IsZero() || len(vm.Addresses) != 0 {
		t.Errorf("a VM that is gone: %+v", vm.VM)
	}
	if res := s.do(t, forget); res.StatusCode != http.StatusNoContent {
		t.Fatalf("status %d", res.StatusCode)
	}
	if p := decode[wire.Problem](t, s.do(t, forget), 404); p.Code != wire.CodeNotFound {
		t.Errorf("again: %+v", p)
	}
	if b := decode[wire.Block](t, s.do(t, request{method: "GET", path: "/v1/blocks/" + b.ID}), 200); !b.TargetGone {
		t.Error("the block does not say that its VM is gone")
	}
}

func TestAWarningSaysWhatTheBlockDoes(t *testing.T) {
	for terms, want := range map[string]string{
		`"kind":"gate"`: "this protects nobody", `"kind":"ports","ports":["tcp/25"]`: "this restricts nobody", `"kind":"drop"`: "this cuts nobody",
	} {
		f := newFleet(t)
		f.Apply(fsm.DeclareVM{ID: "unseen"})
		added := request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"unseen"},` + terms + `}`}
		if b := decode[wire.Block](t, newServer(t, f).do(t, added), 201); !strings.Contains(b.Warning, want) {
			t.Errorf("%s: the warning is %q, want %q", terms, b.Warning, want)
		}
	}
}

func TestAGateDoesNotListItsAccountAsBlocked(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.Batch{Ops: onNode("web", "n1", "52:54:00:00:00:01", "a", "203.0.113.7")})
	s := newServer(t, f)
	for _, c := range []struct {
		kind fsm.Kind
		want int
	}{{fsm.Gate, 0}, {fsm.Reject, 1}} {
		f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Terms: fsm.Terms{Kind: c.kind}})
		got := decode[wire.Page[wire.Account]](t, s.do(t, request{path: "/v1/accounts?all=true&blocked=true"}), 200)
		if len(got.Items) != c.want {
			t.Errorf("with %s: %d accounts are blocked", c.kind, len(got.Items))
		}
	}
}
