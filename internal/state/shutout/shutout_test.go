package shutout_test

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/shutout"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func pick[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

func randomFilter(random *rand.Rand) fsm.AddBlock {
	op := fsm.AddBlock{Target: pick(random, fsm.Target{ToVM: "web"}, fsm.Target{ToAccount: "ann"}, fsm.Target{ToVM: "shop"})}
	senders := &fsm.Senders{List: "offices"}
	if text := pick(random, "198.51.100.0/24", "198.51.100.0/25", "198.51.100.128/25", "198.51.100.7/32", ""); text != "" {
		senders = &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix(text)}}
	}
	first := pick[uint16](random, 21, 22, 23)
	op.Kind, op.Ports = fsm.Ports, []fsm.PortRange{{Protocol: 6, First: first, Last: first + pick[uint16](random, 0, 1, 2)}}
	if op.ExceptFrom = senders; random.IntN(3) == 0 {
		op.From, op.ExceptFrom = senders, nil
	}
	return op
}

func passes(v *fsm.View, p fsm.Traffic) bool {
	return !slices.ContainsFunc(v.FiltersOf(p.Receiver), func(b *fsm.Block) bool { return v.Match(b, p) == fsm.Matches })
}

// loses reports whether a sender whom another filter allows on a port of b reaches a VM before, and not after.
func loses(before, after *fsm.View, b *fsm.Block) bool {
	for vm := range before.VMs("") {
		for _, sender := range []string{"198.51.100.7", "198.51.100.8", "198.51.100.100", "198.51.100.200"} {
			for port := uint16(21); port <= 25; port++ {
				p := fsm.Traffic{Direction: fsm.In, Protocol: 6, Port: port, Sender: netip.MustParseAddr(sender), Receiver: vm}
				allows := func(o *fsm.Block) bool {
					return o.ID != b.ID && o.ExceptFrom != nil && o.HasPort(6, port) && before.NamesAddress(o, netip.PrefixFrom(p.Sender, 32))
				}
				if b.HasPort(6, port) && slices.ContainsFunc(before.FiltersOf(vm), allows) && passes(before, p) && !passes(after, p) {
					return true
				}
			}
		}
	}
	return false
}

// The VM mail has no filters of its own, so it stands for the future VMs of its account.
func TestFindAgreesWithTheVerdictsOnPackets(t *testing.T) {
	random, found := rand.New(rand.NewPCG(1, 0)), 0
	for round := range 300 {
		s := fsmtest.New(t)
		s.Format = pick[uint32](random, 18, fsm.Format)
		for _, op := range []fsm.Op{
			fsm.PutNode{Node: fsm.Node{ID: "n1"}}, fsm.DeclareVM{ID: "web", Owner: "ann"}, fsm.DeclareVM{ID: "mail", Owner: "ann"},
			fsm.DeclareVM{ID: "shop", Owner: "bob"}, fsm.DescribeList{Name: "offices"},
			fsm.PatchList{Name: "offices", Add: fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.0/26"))},
		} {
			s.Apply(op)
		}
		for step := range 6 {
			add := randomFilter(random)
			var op fsm.Op = add
			if step > 2 && s.Format > 18 && random.IntN(2) == 0 {
				op = fsm.PatchBlock{ID: "b2", From: add.From, ExceptFrom: add.ExceptFrom, Ports: add.Ports}
			}
			before := s.View()
			if res, _ := before.Try(fsm.Command{Time: time.Now(), Actor: "test", Op: op}); res.Err != nil {
				continue // an edit with the other field of senders
			}
			b := s.Apply(op).Block
			got := shutout.Find(before, b)
			if want := loses(before, s.View(), b); want != (len(got) > 0) {
				t.Fatalf("round %d, step %d, format %d: %+v shuts out %+v, want %t", round, step, s.Format, op, got, want)
			}
			found += len(got)
		}
	}
	if found < 100 {
		t.Errorf("only %d lockouts were compared", found)
	}
}

func TestAFilterForAllVMsShutsOutNobodyWhoIsExempt(t *testing.T) {
	office, web := netip.MustParsePrefix("198.51.100.0/26"), fsm.Target{ToVM: "web"}
	country := fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{From: &fsm.Senders{List: "country"}}}
	find := func(v *fsm.View) []shutout.Lockout {
		res, _ := v.Try(fsm.Command{Time: time.Now(), Actor: "test", Op: country})
		return shutout.Find(v, res.Block)
	}
	for _, subject := range []fsm.Target{{VM: "web"}, {Prefix: office}} {
		s := fsmtest.New(t)
		s.Apply(fsm.DeclareVM{ID: "web"})
		s.Apply(fsm.DescribeList{Name: "country"})
		s.Apply(fsm.PatchList{Name: "country", Add: fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.0/24"))})
		s.Apply(fsm.AddBlock{Target: web, Terms: fsm.Terms{
			Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 22, Last: 22}}, ExceptFrom: &fsm.Senders{Prefixes: []netip.Prefix{office}},
		}})
		if found := find(s.View()); len(found) != 1 || !slices.Equal(found[0].Senders, []netip.Prefix{office}) {
			t.Errorf("it shuts out %+v", found)
		}
		s.Apply(fsm.GrantExemption{Subject: subject, From: fsm.Cause{On: fsm.Target{List: "country"}}, Duration: time.Hour})
		if found := find(s.View()); len(found) > 0 {
			t.Errorf("although %s is exempt, it shuts out %+v", subject, found)
		}
	}
}
