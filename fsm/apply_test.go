package fsm

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/palisade/palisade/fsm/internal/table"
)

func TestARetryHasOneEffectAndTheSameAnswer(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	withKey := func(key string, op Op) Result {
		log.key = key
		return log.do(t, op)
	}
	first := withKey("k1", onPrefix("198.51.100.7/32"))
	log.ok(t, LiftBlock{ID: "b1"})
	retry := withKey("k1", onPrefix("198.51.100.7/32"))
	if !retry.Replayed || retry.Index != first.Index || !equalBlocks(retry.Block, first.Block) {
		t.Errorf("a retry gave %+v, want %+v", retry, first)
	}
	if s.View().CountBlocks() != 1 || s.View().Index() != 3 {
		t.Errorf("%d blocks at %d", s.View().CountBlocks(), s.View().Index())
	}
	if r := withKey("k1", onPrefix("198.51.100.8/32")); r.Err == nil || r.Err.Code != CodeKeyReused || r.Err.Field != "key" {
		t.Errorf("another request under the key gave %+v", r)
	}
	if r := withKey("k1", onPrefix("198.51.100.7/32")); !r.Replayed {
		t.Error("after another request with the same key was refused, a retry of the first request did not get its result")
	}
	log.actor = "token:other"
	if r := withKey("k1", onPrefix("198.51.100.8/32")); r.Err != nil || r.Replayed {
		t.Errorf("another actor used the same key for its own request and got %+v; keys of different actors must be independent", r)
	}
}

func TestARefusalIsRepeatedEvenIfItWouldPassNow(t *testing.T) {
	log := newLog(NewStore())
	log.key = "k"
	log.refused2(t, onVM("v1"), CodeNotFound)
	log.ok(t, DeclareVM{ID: "v1"})
	log.key = "k"
	if r := log.do(t, onVM("v1")); r.Err == nil || r.Err.Code != CodeNotFound || !r.Replayed || r.Index != 1 {
		t.Errorf("got %+v", r)
	}
}

// refused2 expects a refusal. Unlike refused, it allows the state to change, because the result of a command with a key is stored.
func (l *log) refused2(tb testing.TB, op Op, code Code) {
	tb.Helper()
	if r := l.do(tb, op); r.Err == nil || r.Err.Code != code {
		tb.Fatalf("%+v gave %+v, want %s", op, r, code)
	}
}

func TestResultsAreForgottenOldestFirst(t *testing.T) {
	s := newStore(limits{results: 3, items: 12, over: 10, events: 10})
	log := newLog(s)
	for i := range 5 {
		log.key = fmt.Sprintf("k%d", i)
		log.ok(t, onPrefix("198.51.100.7/32"))
	}
	for _, c := range []struct {
		key  string
		want bool
	}{{"k2", true}, {"k4", true}, {"k1", false}} {
		log.key = c.key
		if r := log.ok(t, onPrefix("198.51.100.7/32")); r.Replayed != c.want {
			t.Errorf("%s: replayed is %t", c.key, r.Replayed)
		}
	}
	if n := len(s.View().order); n != 3 || table.Len(&s.View().results) != 3 {
		t.Errorf("%d results kept", n)
	}
}

// TestResultsOfBatchesAreForgottenByWhatTheyContain: the result of one batch can have thousands of items, so there is a limit on the items
// of all results together.
func TestResultsOfBatchesAreForgottenByWhatTheyContain(t *testing.T) {
	s := newStore(limits{results: 100, items: 10, over: 10, events: 10})
	log := newLog(s)
	b := log.ok(t, onPrefix("198.51.100.7/32")).Block
	for i, n := range []int{4, 4, 4, 30} {
		log.key = fmt.Sprintf("k%d", i)
		var batch Batch
		for k := range n {
			note := strconv.Itoa(i + k)
			batch.Ops = append(batch.Ops, PatchBlock{ID: b.ID, Note: &note})
		}
		log.ok(t, batch)
		if want := []int{1, 2, 2, 1}[i]; len(s.View().order) != want {
			t.Errorf("after %d batches the results of %d are kept, want %d", i+1, len(s.View().order), want)
		}
	}
	log.key = "k3"
	log.refused2(t, Batch{Ops: []Op{onPrefix("198.51.100.8/32")}}, CodeKeyReused) // the newest result is kept, although it exceeds the limit
}

func TestABatchGivesAResultForEachOp(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	batch := Batch{Ops: []Op{
		onPrefix("198.51.100.7/32"), onVM("v1"), DeclareVM{ID: "v1"}, onVM("v1"), LiftBlock{ID: "b1"},
		PutProtected{Prefix: prefix("192.0.2.0/24"), Note: ""}, onPrefix("192.0.2.9/32"),
	}}
	log.key = "k"
	r := log.ok(t, batch)
	var got []string
	for _, item := range r.Items {
		switch {
		case item.Err != nil:
			got = append(got, string(item.Err.Code))
		case item.Block != nil:
			got = append(got, item.Block.ID+" "+string(item.Block.State))
		default:
			got = append(got, "ok")
		}
		if item.Index != 1 {
			t.Errorf("item has index %d", item.Index)
		}
	}
	want := []string{"b1 active", "not_found", "ok", "b2 active", "b1 lifted", "ok", "guard_conflict"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	log.key = "k"
	if retry := log.ok(t, batch); !retry.Replayed || !reflect.DeepEqual(retry.Items, r.Items) {
		t.Error("a retry of the batch gave other results")
	}
	restored := NewStore()
	if err := restored.Restore(strings.NewReader(string(snapshot(t, s.View())))); err != nil {
		t.Fatal(err)
	}
	log.stores, log.key = []*Store{restored}, "k"
	if retry := log.ok(t, batch); !retry.Replayed || !reflect.DeepEqual(retry.Items, r.Items) {
		t.Error("a retry of the batch after a restore gave other results")
	}
}

func TestEntriesThatComeAgainAreSkipped(t *testing.T) {
	s := NewStore()
	var entries []Entry
	for i := range 4 {
		op := onPrefix(fmt.Sprintf("198.51.100.%d/32", i))
		entries = append(entries, Entry{uint64(i*2 + 1), encode(t, Command{Op: op})})
	}
	if _, err := s.ApplyBatch(entries[:2]); err != nil {
		t.Fatal(err)
	}
	view := s.View()
	results, err := s.ApplyBatch(entries[:2])
	if err != nil || len(results) != 2 || results[1].Index != 3 || results[1].Block != nil || s.View() != view {
		t.Errorf("got %+v, %v", results, err)
	}
	results, err = s.ApplyBatch(entries)
	if err != nil || len(results) != 4 || results[2].Block.ID != "b3" || s.View().Index() != 7 {
		t.Errorf("got %+v, %v", results, err)
	}
	if results, err := s.ApplyBatch(nil); err != nil || len(results) != 0 {
		t.Errorf("no entries gave %v, %v", results, err)
	}
}

// TestMalformedEntriesAreRefused: a malformed entry gets a refusal as its result. If it halted the store, no node could ever get past it.
func TestMalformedEntriesAreRefused(t *testing.T) {
	const deleteProtected, batch = 7, 15 // see ops
	valid := encode(t, Command{Actor: "a", Key: "k", Op: onPrefix("198.51.100.7/32")})
	prefixOf := func(b []byte) []byte {
		return written(message(deleteProtected, message(1, b)))
	}
	cases := map[string][]byte{
		"nothing":       nil,
		"noise":         []byte("\xff\xff\xff\xff"),
		"cut":           valid[:len(valid)-1],
		"no op":         written(nil)[:2],
		"an empty op":   written(nil),
		"bad UTF-8":     append(append([]byte{}, valid...), 0x1a, 1, 0xff),
		"short prefix":  prefixOf([]byte{10, 8}),
		"long prefix":   prefixOf([]byte{10, 0, 0, 0, 33}),
		"nested batch":  written(message(batch, message(1, message(batch, nil)))),
		"empty batch":   written(message(batch, nil)),
		"no version":    append(append([]byte{}, valid...), 0x08, 0),
		"control actor": encode(t, Command{Actor: "a\x00", Op: onPrefix("198.51.100.7/32")}),
		"control key":   encode(t, Command{Key: "a\n", Op: onPrefix("198.51.100.7/32")}),
		"long key":      encode(t, Command{Key: strings.Repeat("a", 256), Op: onPrefix("198.51.100.7/32")}),
		"huge":          make([]byte, MaxCommandBytes+1),
	}
	for name, data := range cases {
		t.Run(name, func(t *testing.T) {
			s := NewStore()
			results, err := s.ApplyBatch([]Entry{{5, data}, {6, valid}})
			if err != nil || len(results) != 2 {
				t.Fatalf("got %d results, %v", len(results), err)
			}
			if r := results[0]; r.Err == nil || r.Err.Code != CodeInvalid || r.Index != 5 {
				t.Errorf("got %+v", r)
			}
			if results[1].Err != nil || s.View().Index() != 6 {
				t.Errorf("the entry after it gave %+v", results[1])
			}
		})
	}
}

// TestWhatANewerBuildWroteHalts: if a node skipped such an entry, its state would differ from that of the others.
func TestWhatANewerBuildWroteHalts(t *testing.T) {
	valid := encode(t, Command{Op: onPrefix("198.51.100.7/32")})
	field := func(b []byte, n protowire.Number) []byte {
		return protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), 1)
	}
	const addBlock, batch = 1, 15 // see ops
	target := message(1, message(2, []byte{198, 51, 100, 7, 32}))
	op := func(content ...byte) []byte { return message(addBlock, append(slices.Clone(target), content...)) }
	cases := map[string][]byte{
		"version":         protowire.AppendVarint(protowire.AppendTag(append([]byte{}, valid...), 1, protowire.VarintType), 99),
		"envelope field":  field(append([]byte{}, valid...), 60),
		"op":              written(message(99, nil)),
		"op in a batch":   written(message(batch, message(1, message(99, nil)))),
		"field of an op":  written(op(field(nil, 6)...)),
		"field, in batch": written(message(batch, message(1, op(field(nil, 6)...)))),
		"target":          written(message(addBlock, message(1, field(nil, 3)))),
		"kind":            written(op(message(2, []byte("scold"))...)),
	}
	for name, data := range cases {
		t.Run(name, func(t *testing.T) {
			s := NewStore()
			results, err := s.ApplyBatch([]Entry{{1, valid}, {2, data}, {3, valid}})
			var unsupported *UnsupportedError
			if !errors.As(err, &unsupported) || unsupported.Index != 2 || unsupported.Version < 1 {
				t.Fatalf("got %v", err)
			}
			if len(results) != 1 || results[0].Block == nil {
				t.Errorf("the entry before it gave %+v", results)
			}
			if s.View().Index() != 1 || s.View().CountBlocks() != 1 {
				t.Errorf("view at %d with %d blocks", s.View().Index(), s.View().CountBlocks())
			}
			if results, second := s.ApplyBatch([]Entry{{3, valid}}); !errors.Is(second, err) || results != nil {
				t.Errorf("a later call gave %v, %v", results, second)
			}
			if !errors.Is(s.Halted(), err) {
				t.Errorf("halted is %v", s.Halted())
			}
			log := newLog(NewStore())
			log.index = 10
			log.ok(t, onPrefix("198.51.100.7/32"))
			if err := s.Restore(strings.NewReader(string(snapshot(t, log.stores[0].View())))); err != nil {
				t.Fatal(err)
			}
			if _, err := s.ApplyBatch([]Entry{{12, valid}}); err != nil || s.Halted() != nil {
				t.Errorf("after a restore: %v, %v", err, s.Halted())
			}
		})
	}
	if s := NewStore(); s.Halted() != nil {
		t.Error("a new store is halted")
	}
}

// written returns a command that only another build can have written.
func written(op []byte) []byte { return append([]byte{1 << 3, 1}, message(5, op)...) }

// message is a protobuf field with content.
func message(n protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), content)
}

func TestMarshalRefusesWhatHasNoForm(t *testing.T) {
	for name, c := range map[string]struct {
		op    Op
		code  Code
		field string
	}{
		"no op":         {nil, CodeUnsupported, "op"},
		"kind":          {AddBlock{Terms: Terms{Kind: "scold"}}, CodeUnsupported, "kind"},
		"direction":     {AddBlock{Terms: Terms{Direction: "up"}}, CodeUnsupported, "direction"},
		"phase":         {ObserveVM{Phase: "paused"}, CodeUnsupported, "phase"},
		"UTF-8":         {AddBlock{Note: "\xff"}, CodeInvalid, ""},
		"empty batch":   {Batch{}, CodeInvalid, "ops"},
		"large batch":   {Batch{Ops: make([]Op, MaxBatchOps+1)}, CodeInvalid, "ops"},
		"nested batch":  {Batch{Ops: []Op{Batch{Ops: []Op{AddBlock{}}}}}, CodeInvalid, "ops[0].ops"},
		"kind in batch": {Batch{Ops: []Op{AddBlock{}, AddBlock{Terms: Terms{Kind: "x"}}}}, CodeUnsupported, "ops[1].kind"},
		"huge":          {AddBlock{Note: strings.Repeat("a", MaxCommandBytes)}, CodeInvalid, ""},
	} {
		_, err := MarshalCommand(Command{Time: time.Unix(1, 0), Op: c.op})
		var refused *Error
		if !errors.As(err, &refused) || refused.Code != c.code || refused.Field != c.field {
			t.Errorf("%s: got %v (%+v)", name, err, refused)
		}
	}
}

func TestProtectedPrefixes(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, onPrefix("198.51.100.7/32"))
	log.ok(t, onPrefix("203.0.0.0/16"))
	log.refusedSaying(t, PutProtected{Prefix: prefix("198.51.100.0/24"), Note: ""}, CodeConflict, "prefix", "b1")
	log.refused(t, PutProtected{Prefix: prefix("198.51.100.7/32"), Note: ""}, CodeConflict, "prefix")
	log.ok(t, LiftBlock{ID: "b1"})
	log.ok(t, PutProtected{Prefix: prefix("198.51.100.0/24"), Note: "office"})
	g := log.ok(t, PutProtected{Prefix: prefix("203.0.113.0/24"), Note: ""}).Guard // inside b2, which stays in force
	if g.Actor != "token:test" || g.Revision != log.index {
		t.Errorf("the protection is %+v", g)
	}
	if b, _ := s.View().Block("b2"); b.State != BlockActive {
		t.Error("a protection lifted a block")
	}
	log.refused(t, PutProtected{Prefix: prefix("0.0.0.0/0"), Note: ""}, CodeTooWide, "prefix")
	log.refused(t, PutProtected{Prefix: netip.Prefix{}, Note: ""}, CodeInvalid, "prefix")
	log.refused(t, PutProtected{Prefix: prefix("198.51.0.0/16"), Note: "\a"}, CodeInvalid, "note")
	log.refused(t, DeleteProtected{Prefix: prefix("198.51.100.0/25")}, CodeNotFound, "prefix")
	log.refused(t, onPrefix("198.51.100.7/32"), CodeGuardConflict, "target.prefix")
	if g := log.ok(t, DeleteProtected{Prefix: prefix("198.51.100.0/24")}).Guard; g.Note != "office" {
		t.Errorf("deleted %+v", g)
	}
	log.ok(t, onPrefix("198.51.100.7/32"))
}

func TestNodesProtectThemselves(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	before := s.View()
	n := log.ok(t, PutNode{Node{
		ID: "n1", Addresses: []netip.Addr{addr("192.0.2.1"), addr("::ffff:192.0.2.1"), addr("fe80::1%br0")},
		MACs: []MAC{{2, 1}, {2, 0}, {2, 1}}, Revision: 77,
	}}).Node
	if len(n.Addresses) != 2 || len(n.MACs) != 2 || n.Revision != 1 {
		t.Errorf("node is %+v", n)
	}
	if why := s.View().ProtectedMACs()[MAC{2, 1}]; why != "interface of node n1" {
		t.Errorf("MAC is protected as %q", why)
	}
	if len(before.ProtectedMACs()) != 0 || len(before.ProtectedPrefixes()) != len(BuiltinProtected()) {
		t.Error("an earlier view changed")
	}
	if got := len(s.View().ProtectedPrefixes()); got != len(BuiltinProtected())+2 {
		t.Errorf("%d prefixes are protected", got)
	}
	log.ok(t, PutNode{Node{ID: "n1"}})
	if len(s.View().ProtectedMACs()) != 0 {
		t.Error("a node's old MACs are still protected")
	}
	many := make([]netip.Addr, MaxNodeAddresses+1)
	log.refused(t, PutNode{}, CodeInvalid, "id")
	log.refused(t, PutNode{Node{ID: "n/1"}}, CodeInvalid, "id")
	log.refused(t, PutNode{Node{ID: "n1", Name: "\x7f"}}, CodeInvalid, "name")
	log.refused(t, PutNode{Node{ID: "n1", Version: "\x7f"}}, CodeInvalid, "version")
	log.refused(t, PutNode{Node{ID: "n1", Addresses: many}}, CodeInvalid, "addresses")
	log.refused(t, PutNode{Node{ID: "n1", Addresses: many[:1]}}, CodeInvalid, "addresses[0]")
	log.refused(t, PutNode{Node{ID: "n1", Gateways: many[:2]}}, CodeInvalid, "gateways[0]")
	log.refused(t, PutNode{Node{ID: "n1", Guards: []netip.Prefix{prefix("0.0.0.0/0")}}}, CodeTooWide, "guards[0]")
}
