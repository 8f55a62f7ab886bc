package objects

import (
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

type part struct {
	N    int      `json:"n,omitempty"`
	Tags []string `json:"tags,omitempty"`
}

type sample struct {
	part
	Pointer *part           `json:"pointer,omitempty"`
	List    []part          `json:"list,omitempty"`
	Map     map[string]part `json:"map,omitempty"`
	Any     any             `json:"any,omitempty"`
	Address netip.Addr      `json:"address,omitzero"`
}

func TestReadersCannotChangeTheSharedValue(t *testing.T) {
	const data = `{"tags":["a"],"pointer":{"tags":["a"]},"list":[{"tags":["a"]}],"map":{"k":{"tags":["a"]}},"any":["a"],"address":"::1"}`
	kind, o := newKind(Spec[sample]{}), &fsm.Object{Data: data}
	v, _ := kind.Decode(o)
	v.Tags[0], v.Pointer.Tags[0], v.List[0].Tags[0], v.Map["k"].Tags[0], v.Any.([]any)[0] = "b", "b", "b", "b", "b"
	v.Pointer.N, v.List[0].N, v.Map["new"] = 1, 1, part{}
	if again, ok := kind.Decode(o); !ok || encode(again) != data || again.Address != netip.IPv6Loopback() {
		t.Errorf("the next reader gets %s", encode(again))
	}
	if _, ok := kind.Decode(&fsm.Object{Kind: "other", Data: data}); ok {
		t.Error("an object of another kind is decoded")
	}
	if v, ok := kind.Decode(&fsm.Object{Data: `{"n":1,"tags":7}`}); ok || v.N != 0 {
		t.Errorf("an unreadable object gives %+v, %v", v, ok)
	}
}

var decodings atomic.Int32

type counted struct{}

func (*counted) UnmarshalJSON([]byte) error {
	decodings.Add(1)
	return nil
}

func TestARevisionIsDecodedOnceAndFreedWithItsObject(t *testing.T) {
	decodings.Store(0)
	kind, o := newKind(Spec[counted]{}), &fsm.Object{Data: "{}"}
	var readers sync.WaitGroup
	for range 20 {
		readers.Go(func() { kind.Decode(o) })
	}
	readers.Wait()
	if n := decodings.Load(); n != 1 {
		t.Errorf("decoded %d times", n)
	}
	wait.Until(t, "the cache is empty", func() bool {
		runtime.GC()
		for range kind.cache.values.Range {
			return false
		}
		return true
	})
}

func TestAChangeKeepsUnknownFields(t *testing.T) {
	kind := newKind(Spec[sample]{})
	for name, c := range map[string]struct {
		stored string
		change func(*sample)
		want   string
	}{
		"none":           {`{"tags":["a"],"n":1}`, func(s *sample) { s.N = 2 }, `{"n":2,"tags":["a"]}`},
		"no change":      {`{"x":1,"n":1}`, func(*sample) {}, `{"x":1,"n":1}`},
		"large number":   {`{"x":18446744073709551615,"n":1}`, func(s *sample) { s.N = 2 }, `{"n":2,"x":18446744073709551615}`},
		"cleared field":  {`{"n":1,"x":1}`, func(s *sample) { s.N = 0 }, `{"x":1}`},
		"nested":         {`{"pointer":{"n":1,"x":1}}`, func(s *sample) { s.Pointer.N = 2 }, `{"pointer":{"n":2,"x":1}}`},
		"removed parent": {`{"pointer":{"x":1}}`, func(s *sample) { s.Pointer = nil }, `{}`},
		"map":            {`{"map":{"a":{"x":1},"b":{"x":2}}}`, func(s *sample) { delete(s.Map, "a") }, `{"map":{"b":{"x":2}}}`},
		"moved element": {`{"list":[{"n":1,"x":1},{"n":2,"x":2}]}`, func(s *sample) { s.List = []part{s.List[1], {N: 3}} },
			`{"list":[{"n":2,"x":2},{"n":3}]}`},
		"unreadable": {`{"n":"one","x":1}`, func(s *sample) { s.N = 2 }, `{"n":2}`},
	} {
		old := &fsm.Object{Data: c.stored, Revision: 7}
		v, _ := kind.Decode(old)
		c.change(&v)
		if op := kind.Put("id", v, old); op.Data != c.want || op.IfRevision != 7 {
			t.Errorf("%s: %+v, want %s", name, op, c.want)
		}
	}
}

// The views branch, as those of previews do, and readers also use old ones.
func TestAnIndexMatchesEachView(t *testing.T) {
	const steps, ids = 2000, 200
	kind, random, calls := newKind(Spec[part]{Name: "part"}), rand.New(rand.NewPCG(1, 2)), 0
	index := kind.Index(func(_ string, p *part) []string {
		calls++
		return p.Tags
	})
	word := func(of int) string { return strconv.Itoa(random.IntN(of)) }
	check := func(view *fsm.View) {
		t.Helper()
		key, count := word(10), 0
		var want []string
		for o, p := range kind.All(view) {
			count++
			if slices.Contains(p.Tags, key) {
				want = append(want, o.ID)
			}
		}
		if got := slices.Collect(index.IDs(view, key)); !slices.Equal(got, want) || kind.Count(view) != count {
			t.Fatalf("%v of %d, want %v of %d", got, kind.Count(view), want, count)
		}
	}
	views := []*fsm.View{fsm.NewStore().View()}
	for range steps {
		var op fsm.Op = kind.Put(word(ids), part{Tags: []string{word(10), word(10)}}, nil)
		if random.IntN(4) == 0 {
			op = kind.Delete(word(ids), 0)
		}
		view := views[max(0, len(views)-1-random.IntN(2))].After(fsm.Command{Actor: "test", Time: time.Unix(1, 0), Op: op, Format: fsm.Format})
		views = append(views, view)
		if random.IntN(3) == 0 {
			check(view)
		}
	}
	if calls < ids || calls > 4*steps {
		t.Errorf("%d objects were indexed for %d changes", calls, steps)
	}
	for range 50 {
		check(views[random.IntN(len(views))])
	}
}

func TestAValueOfTheNextFormatWaitsForTheUpgrade(t *testing.T) {
	kind := newKind(Spec[part]{Formats: []Format[part]{
		{Since: fsm.Format, Uses: func(p *part) bool { return p.N == 1 }},
		{Since: fsm.Format + 1, Uses: func(p *part) bool { return p.N == 2 }},
		{Since: fsm.Format + 1, Uses: func(p *part) bool { return p.N == 3 }, Lost: "threes"},
	}})
	state := fsmtest.New(t)
	state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
	for n, wantRefusal := range []bool{false, false, true, false} {
		if refused := kind.CheckFormat(state.View(), &part{N: n}); (refused != nil) != wantRefusal {
			t.Errorf("the value %d: got the refusal %v", n, refused)
		}
	}
}
