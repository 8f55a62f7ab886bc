package fsm

import (
	"bytes"
	"cmp"
	"strings"
	"testing"
	"time"
)

// log applies the same commands to several stores.
type log struct {
	stores []*Store
	index  uint64
	time   time.Time
	actor  string
	from   string // address of the caller
	key    string // of the next command only
	format uint32 // of new entries; 0 for the current one
}

func newLog(stores ...*Store) *log {
	return &log{stores: stores, time: time.Unix(1_700_000_000, 0), actor: "token:test"}
}

// do applies one op and returns the result of the first store.
func (l *log) do(tb testing.TB, op Op) Result {
	tb.Helper()
	l.index++
	l.time = l.time.Add(time.Second)
	entry := Entry{l.index, encode(tb, Command{Time: l.time, Actor: l.actor, From: l.from, Key: l.key, Op: op, Format: l.format})}
	l.key = ""
	var first Result
	for i, s := range l.stores {
		results, err := s.ApplyBatch([]Entry{entry})
		if err != nil || len(results) != 1 {
			tb.Fatalf("apply %+v: %d results, %v", op, len(results), err)
		}
		if i == 0 {
			first = results[0]
		}
	}
	return first
}

// ok applies an op that must succeed.
func (l *log) ok(tb testing.TB, op Op) Result {
	tb.Helper()
	r := l.do(tb, op)
	if r.Err != nil {
		tb.Fatalf("%+v was refused: %v", op, r.Err)
	}
	return r
}

// refused applies an op that must be refused, and must change nothing except the index.
func (l *log) refused(tb testing.TB, op Op, code Code, field string) {
	tb.Helper()
	l.refusedSaying(tb, op, code, field, "")
}

// refusedSaying does the same as the method refused, and checks that the reason for the refusal contains detail.
func (l *log) refusedSaying(tb testing.TB, op Op, code Code, field, detail string) {
	tb.Helper()
	before := l.stores[0].View()
	r := l.do(tb, op)
	if r.Err == nil || r.Err.Code != code || r.Err.Field != field {
		tb.Fatalf("%+v gave %+v, want a refusal with %s of %q", op, r.Err, code, field)
	}
	if r.Err.Detail == "" || !strings.Contains(r.Err.Detail, detail) {
		tb.Errorf("%+v was refused with the reason %q, want %q in it", op, r.Err.Detail, detail)
	}
	if r.Block != nil || r.VM != nil || r.Node != nil || r.Guard != nil || r.Token != nil || r.User != nil || r.Session != nil {
		tb.Errorf("a refusal came with an object: %+v", r)
	}
	after := l.stores[0].View()
	if after.sum != before.sum || len(after.events) != len(before.events) {
		tb.Errorf("%+v was refused and changed the state", op)
	}
}

// marshal is fsmtest.Marshal, which this package can't import: it writes the current format unless c.Format asks for an older one.
func marshal(c Command) ([]byte, error) {
	c.Format = cmp.Or(c.Format, Format)
	return MarshalCommand(c)
}

func encode(tb testing.TB, c Command) []byte {
	tb.Helper()
	b, err := marshal(c)
	if err != nil {
		tb.Fatalf("marshal %+v: %v", c, err)
	}
	return b
}

func snapshot(tb testing.TB, v *View) []byte {
	tb.Helper()
	var b bytes.Buffer
	if err := v.WriteSnapshot(&b); err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}
