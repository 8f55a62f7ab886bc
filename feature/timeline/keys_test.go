package timeline

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/palisade/palisade/feature/timeline/internal/listhistory"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestTheKeysOfAWindowFindAllEntriesOfASubject(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	vm := func() string { return pick("vm-1", "vm-2", "vm-3", "vm-4", "vm-5") }
	account := func() string { return pick("ann", "bob", "cy", "dee") }
	var win window
	for seq := range uint64(2000) {
		e := entry{seq: seq, vm: pick(vm(), ""), owner: pick(account(), "", "")}
		e.former, e.account = pick(account(), "", ""), pick(account(), "", "")
		targets := []*wire.Target{nil, {VM: e.vm}, {Account: account()}, {Prefix: "192.0.2.7"}, {List: "bad"}, {AllVMs: true}}
		e.target = targets[random.IntN(len(targets))]
		win.entries = append(win.entries, e)
	}
	indexed := win
	indexed.indexKeys()
	for range 200 {
		s := subject{
			given: true, vms: map[string]bool{pick(vm(), "other"): true}, has: map[string]bool{pick(vm(), "other"): true},
			had: map[string]bool{pick(vm(), "other"): true}, account: pick(account(), ""),
			prefixes: []netip.Prefix{netip.MustParsePrefix(pick("192.0.2.0/24", "198.51.100.0/24"))},
		}
		listed := []listhistory.Span{{Entries: s.prefixes[:random.IntN(2)]}}
		s.lists = &listsThen{addresses: s.prefixes, histories: map[string]*listhistory.History{"bad": {Spans: listed}}}
		s.accounts = map[string]bool{cmp.Or(s.account, account()): true}
		included := func(win *window) (seqs []uint64, read int) {
			for e := range win.entriesAbout(&s) {
				m := e.moment()
				if s.mayHaveHad(e.vm) {
					m.had = &wire.Tenancy{Owner: s.account}
				}
				if read++; s.includes(&m) {
					seqs = append(seqs, e.seq)
				}
			}
			return seqs, read
		}
		want, all := included(&win)
		if got, read := included(&indexed); !slices.Equal(got, want) || read >= all {
			t.Fatalf("for %+v, the keys give %d of %d entries, and %d are read", s, len(got), len(want), read)
		}
	}
}
