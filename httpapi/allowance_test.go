package httpapi

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// plannedBlocks returns the lines of a bulk request with unpaid blocks that start tomorrow.
func plannedBlocks(n int, note string, target func(i int) string) string {
	var lines strings.Builder
	start := time.Now().Add(24 * time.Hour).UTC().Format(time.RFC3339)
	for i := range n {
		fmt.Fprintf(&lines, `{"target":%s,"reason":"unpaid","starts_at":%q,"note":%q}`+"\n", target(i), start, note)
	}
	return lines.String()
}

//test:norace it caps the memory
func TestABillingTokenCannotFillTheMemoryWithBlocksOnOneVM(t *testing.T) {
	if !testenv.InOwnProcess() {
		testenv.RunInOwnProcess(t)
		return
	}
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s, token := newServer(t, f), tokenWith(f, fsm.ScopeBilling)
	body := plannedBlocks(1000, strings.Repeat("x", fsm.MaxNoteBytes), func(int) string { return `{"vm":"web"}` })
	bulk(t, s, "?dry_run=true", plannedBlocks(1, "", func(int) string { return `{"vm":"web"}` }), 200, "token", token) // fills caches
	debug.SetGCPercent(25)
	testenv.CapMemory(t, 64<<20) // without the limit, each request adds 8 MiB
	first, _ := bulk(t, s, "", body, 200, "token", token, "Idempotency-Key", "first")
	retry, _ := bulk(t, s, "", body, 200, "token", token, "Idempotency-Key", "first")
	if want := strings.Repeat("201 ", 100) + "conflict"; codes(first[:101]) != want || codes(retry) != codes(first) {
		t.Errorf("the request: %.500s\nits retry: %.500s", codes(first), codes(retry))
	}
	for range 15 {
		bulk(t, s, "", body, 200, "token", token)
	}
	if n := f.View().CountBlocks(); n != 100 {
		t.Errorf("%d blocks, want 100", n)
	}
	for _, staff := range []string{operatorToken, adminToken} {
		decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", token: staff, body: `{"target":{"vm":"web"}}`}), 201)
	}
}

func TestEachCallerHasAnAllowance(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	short := f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonUnpaid}).Block
	s, note := newServer(t, f), strings.Repeat("x", fsm.MaxNoteBytes)
	block := func(note string) func(i int) fsm.Op {
		return func(i int) fsm.Op { return fsm.AddBlock{Target: fsm.Target{Account: strconv.Itoa(i)}, Note: note} }
	}
	filter := func(i int) fsm.Op {
		return fsm.AddBlock{Target: fsm.Target{ToAccount: strconv.Itoa(i)}, Terms: fsm.Terms{From: &fsm.Senders{}}}
	}
	const many = 250_000
	for what, c := range map[string]struct {
		op                func(i int) fsm.Op
		billing, operator int
	}{
		"blocks":       {block(""), 50_000, 200_000},
		"their notes":  {block(note), 4096, 16_384},
		"longer notes": {func(int) fsm.Op { return fsm.PatchBlock{ID: short.ID, Note: &note} }, 4096, 16_384},
		"exemptions":   {func(int) fsm.Op { return fsm.GrantExemption{} }, 20_000, 20_000},
		"postponements": {
			func(i int) fsm.Op { return fsm.PutAccount{ID: strconv.Itoa(i), DoNotBlockUntil: time.Now()} }, 20_000, 20_000,
		},
		"accounts":      {func(i int) fsm.Op { return fsm.PutAccount{ID: strconv.Itoa(i), Note: "a"} }, 50_000, 50_000},
		"quotas":        {func(i int) fsm.Op { return fsm.PutObject{Kind: fsm.ObjectQuota, ID: strconv.Itoa(i), Data: note} }, 16_384, many},
		"small quotas":  {func(i int) fsm.Op { return fsm.PutObject{Kind: fsm.ObjectQuota, ID: strconv.Itoa(i)} }, 20_000, many},
		"later ends":    {func(int) fsm.Op { return fsm.Unblock{ID: short.ID, At: time.Now(), Note: note} }, 4096, 16_384},
		"grace periods": {func(int) fsm.Op { return fsm.Unblock{ID: short.ID, Duration: time.Hour} }, 20_000, 20_000},
		"filters":       {filter, 1200, 1200},
		"unblocks":      {func(int) fsm.Op { return fsm.Unblock{ID: short.ID, Note: note} }, many, many},
		"lifts":         {func(int) fsm.Op { return fsm.LiftBlock{ID: short.ID} }, many, many},
	} {
		for scope, want := range map[fsm.Scope]int{fsm.ScopeBilling: c.billing, fsm.ScopeOperator: c.operator, fsm.ScopeAdmin: many} {
			check := s.shared.NewMistakeCheck(api.WithCaller(t.Context(), &api.Caller{Actor: "token:a", Scope: scope}), f.View())
			taken := 0
			for taken < many && check.TakeAllowance(c.op(taken)) == nil {
				taken++
			}
			if taken != want {
				t.Errorf("%s of the role %s: %d, want %d", what, scope, taken, want)
			}
		}
	}
}

func TestARetryDoesNotCountItsFiltersTwice(t *testing.T) {
	f := newFleet(t)
	from := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}
	var batch fsm.Batch
	for i := range 400 {
		batch.Ops = append(batch.Ops, fsm.AddBlock{Target: fsm.Target{ToAccount: strconv.Itoa(i)}, Terms: fsm.Terms{From: from}})
	}
	first := f.Apply(batch)
	caller := &api.Caller{Actor: first.Items[0].Block.Actor, Scope: fsm.ScopeOperator}
	check := newServer(t, f).shared.NewMistakeCheck(api.WithCaller(t.Context(), caller), f.View())
	check.Repeats(first)
	for i, op := range batch.Ops {
		if refused := check.TakeAllowance(op); refused != nil {
			t.Fatalf("block %d of the retry: %v", i, refused)
		}
	}
}

func TestUsedUpRoomForNotesStopsNoSuspension(t *testing.T) {
	f, note := newFleet(t), strings.Repeat("x", fsm.MaxNoteBytes)
	ctx := api.WithCaller(t.Context(), &api.Caller{Actor: "token:a", Scope: fsm.ScopeBilling})
	check := newServer(t, f).shared.NewMistakeCheck(ctx, f.View())
	for i := 0; check.TakeAllowance(fsm.AddBlock{Target: fsm.Target{Account: strconv.Itoa(i)}, Note: note}) == nil; {
		i++
	}
	if refused := check.TakeAllowance(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Note: "Overdue on payment"}); refused != nil {
		t.Error(refused)
	}
}

func TestAnOperatorCannotUseUpTheSyncs(t *testing.T) {
	s := newServer(t, newFleet(t))
	sync := func(token string, reason int) request {
		return request{method: "PUT", path: fmt.Sprint("/v1/sync/r", reason, "?names=prefix"), token: token, body: "203.0.113.7"}
	}
	for i := range 100 {
		decode[wire.SyncResult](t, s.do(t, sync(operatorToken, i)), 200)
	}
	refused(t, s, sync(operatorToken, 100), 409, wire.CodeConflict)
	decode[wire.SyncResult](t, s.do(t, sync(operatorToken, 0)), 200)
	decode[wire.SyncResult](t, s.do(t, sync(adminToken, 100)), 200)
}

func TestACallerSendsFewLargeBodiesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared, large := &api.Shared{}, strings.Repeat("x", 2*api.MaxBodyBytes)
		send := func(actor, body string) (done func(), err error) {
			ctx, cancel := context.WithTimeout(api.WithCaller(t.Context(), &api.Caller{Actor: actor, Scope: fsm.ScopeBilling}), time.Minute)
			defer cancel()
			r, done := shared.LargeBody(ctx, strings.NewReader(body))
			_, err = io.Copy(io.Discard, r)
			return done, err
		}
		endFirst, _ := send("shop", large)
		for i, c := range []struct {
			actor, body string
			waits       bool
		}{{"shop", large, false}, {"shop", large, true}, {"shop", "small", false}, {"other", large, false}} {
			if _, err := send(c.actor, c.body); (err != nil) != c.waits {
				t.Errorf("request %d: %v", i, err)
			}
		}
		endFirst()
		if _, err := send("shop", large); err != nil {
			t.Errorf("after the first has ended: %v", err)
		}
	})
}
