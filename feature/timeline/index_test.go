package timeline

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/bans"
)

func ban(prefix string) fsm.Op {
	return fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix(prefix)}, Reason: fsm.ReasonAttack, Note: bans.Note("sshd")}
}

func TestBansAreFilteredAndFoundByAddress(t *testing.T) {
	b := newBed(t)
	expect := func(query, want string) {
		t.Helper()
		if got, _ := b.get(query, "root"); summary(got) != want || got.Incomplete {
			t.Errorf("%s: %q, incomplete %t; want %q", query, summary(got), got.Incomplete, want)
		}
	}
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-2"}, Note: `"target":{"prefix":"192.0.2.1/32"},"reason":"attack","note":"ban: `})
	b.Apply(ban("203.0.113.9/32"))
	b.Apply(ban("2001:db8:1:2::/64"))
	expect("limit=1", "block_set b3")
	expect("limit=1&ban=false", "block_set db b1")
	expect("ban=true", "block_set b2, block_set b3")
	expect("search=203.0.0.0/16", "block_set b2")
	expect("search=203.0.113.10", "")
	expect("search=2001:db8:1:2::7", "block_set b3")

	b.Apply(fsm.LiftBlock{ID: "b2"})
	b.Apply(fsm.PatchBlock{ID: "b3", Note: new("keep it")})
	b.Apply(ban("198.18.0.0/20"))
	expect("search=203.0.113.9", "block_set b2, block_lifted b2")
	expect("search=198.18.7.7", "block_set b4")
	expect("limit=2&ban=false", "block_set db b1, block_changed b3")
}

// floodedAudit has a block of vm-1 as its first record, and then bans without end.
type floodedAudit struct {
	api.Audit
	deleted uint64 // the records up to this number
	read    int
}

func (a *floodedAudit) Read(_ context.Context, after uint64, yield func([]byte) bool) error {
	const record = `{"seq":%d,"prev":"%064d","time":"2026-12-21T12:00:00Z","action":"block.add","after":{"target":%s},"outcome":"done"}`
	for seq := max(after, a.deleted) + 1; ; seq++ {
		block := `{"prefix":"203.0.113.9/32"},"reason":"attack","note":"ban: sshd"`
		if seq == 1 {
			block = `{"vm":"vm-1"}`
		}
		a.read++
		if !yield(fmt.Appendf(nil, record, seq, 0, block)) {
			return nil
		}
	}
}

func TestBansNeitherHideNorSlowDownTheActivityOfAVM(t *testing.T) {
	const records = 60_000
	b, audit, cache := newBed(t), &floodedAudit{}, new(index)
	activity := func(end uint64) *walk {
		t.Helper()
		w := &walk{audit: audit, index: cache, view: b.View(), past: b, until: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), limit: 4}
		w.about = subject{given: true, vms: map[string]bool{"vm-1": true}, prefixes: []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")}}
		audit.read = 0
		if next, err := w.back(t.Context(), end); next != 0 || err != nil {
			t.Fatalf("the page ends at record %d: %v", next, err)
		}
		return w
	}
	if w := activity(records); len(w.items) != 1 || w.incomplete {
		t.Errorf("%d moments, incomplete %t; want the block", len(w.items), w.incomplete)
	}
	if w := activity(records + 10); len(w.items) != 1 || audit.read != 11 {
		t.Errorf("%d moments from %d records; want the block, from its record and 10 new ones", len(w.items), audit.read)
	}
	audit.deleted = records - 100
	for range 2 { // with the old index, and with a new one
		if w := activity(records); len(w.items) != 0 || !w.incomplete {
			t.Errorf("after the deletion: %d moments, incomplete %t", len(w.items), w.incomplete)
		}
		cache = new(index)
	}
}

func TestDroppedBansLeaveTheRestOfTheActivityComplete(t *testing.T) {
	const block = `{"seq":%d,"prev":"%064d","time":"2026-12-21T12:00:00Z","action":"block.add","after":{"kind":"drop"},"outcome":"done"}`
	const run = `{"seq":%d,"prev":"%064d","left_out":{"records":%d,"bans":true},"index":1,"time":"2026-12-21T12:00:00Z"}`
	audit := lines{
		fmt.Sprintf(block, 1, 0), fmt.Sprintf(run, 2, 0, 8), fmt.Sprintf(block, 10, 0), fmt.Sprintf(run, 11, 0, windowSize-10),
		fmt.Sprintf(run, windowSize+1, 0, 9), fmt.Sprintf(block, windowSize+10, 0),
	}
	for filter, incomplete := range map[bans.Filter]bool{"false": false, "": true} {
		w := walk{audit: audit, index: new(index), view: newBed(t).View(), until: time.Now(), limit: 10, bans: filter}
		if _, err := w.back(t.Context(), windowSize+10); err != nil || len(w.items) != 3 || w.incomplete != incomplete {
			t.Errorf("ban=%s: %d moments, incomplete %t: %v", filter, len(w.items), w.incomplete, err)
		}
	}
}
