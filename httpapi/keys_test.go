package httpapi

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/blocks"
	"github.com/palisade/palisade/httpapi/wire"
)

const day = 24 * time.Hour

// A billing system blocks a customer's VM, lifts the block after the payment, and sends the same Idempotency-Key again. Within a day, the
// answer is the present state of the first block. Later, the key makes one new block.
func TestReplayTellsWhatIsNow(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s := newServer(t, f)
	suspend := request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"},"reason":"unpaid"}`,
		header: map[string]string{"Idempotency-Key": "invoice-17"}}
	first := decode[wire.Block](t, s.do(t, suspend), 201)
	decode[wire.Block](t, s.do(t, request{method: "DELETE", path: "/v1/blocks/" + first.ID}), 200)
	res := s.do(t, suspend)
	repeated := decode[wire.Block](t, res, 201)
	if repeated.ID != first.ID || repeated.State != "lifted" || repeated.LiftedBy != "token:root" ||
		res.Header.Get("ETag") != api.ETag(repeated.Revision) || repeated.Revision == first.Revision {
		t.Errorf("the VM is free, but the replay says %+v, ETag %s", repeated, res.Header.Get("ETag"))
	}

	f.Later(day + time.Minute)
	for _, want := range []string{"", "true", "true"} { // a new block, then its replays
		res = s.do(t, suspend)
		if b := decode[wire.Block](t, res, 201); b.ID != "b2" || b.State != "active" || res.Header.Get("Idempotency-Replayed") != want {
			t.Errorf("after a day: %+v, replayed %q, want %q", b, res.Header.Get("Idempotency-Replayed"), want)
		}
	}
	other := suspend
	other.body = `{"target":{"vm":"web"},"reason":"abuse"}`
	if p := refused(t, s, other, 422, wire.CodeKeyUsed); !strings.Contains(p.Detail, `"invoice-17" was used for another request`) {
		t.Errorf("got %s", p.Detail)
	}

	f.Later(day + time.Minute)
	if b := decode[wire.Block](t, s.do(t, other), 201); b.ID != "b3" || b.Reason != "abuse" {
		t.Errorf("after another day the key is not free for another request: %+v", b)
	}
	if n := f.View().CountActive(); n != 2 {
		t.Errorf("%d active blocks, want 2", n)
	}
}

// A refusal is replayed only until its key expires.
func TestRefusalIsNotRememberedForEver(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.PutAccount{ID: "acct-42", DoNotBlockUntil: time.Now().Add(time.Hour)})
	s := newServer(t, f)
	suspend := request{method: "POST", path: "/v1/blocks", body: `{"target":{"account":"acct-42"},"reason":"unpaid"}`,
		header: map[string]string{"Idempotency-Key": "invoice-17"}}
	refused(t, s, suspend, 409, wire.CodeDoNotBlock)
	f.Later(2 * time.Hour)
	refused(t, s, suspend, 409, wire.CodeDoNotBlock)
	f.Later(day)
	decode[wire.Block](t, s.do(t, suspend), 201)
}

// A bulk request is committed in chunks with a key each. All these keys expire at once.
func TestSlowKeyOfABulkRequestEnds(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	body := prefixes(blocks.ChunkOps + 1)
	send := func() ([]wire.BulkResult, string) {
		got, res := bulk(t, s, "", body, 200, "Idempotency-Key", "night-1")
		return got, res.Header.Get("Idempotency-Replayed")
	}
	send()
	f.Apply(fsm.LiftBlock{ID: "b1"})
	if got, replayed := send(); replayed != "true" || got[0].Block.State != "lifted" || got[1].Block.State != "active" {
		t.Errorf("replayed %q: %+v, %+v", replayed, got[0].Block, got[1].Block)
	}
	f.Later(day + time.Minute)
	for _, want := range []string{"", "true"} {
		got, replayed := send()
		if last := got[blocks.ChunkOps]; replayed != want || last.Block.ID != fsm.FormatBlockID(2*(blocks.ChunkOps+1)) {
			t.Errorf("after a day: replayed %q, want %q: %+v", replayed, want, last.Block)
		}
	}
}

// The replay of a request whose block the state has forgotten says that the block is over.
func TestReplayOfAForgottenBlock(t *testing.T) {
	v := newFleet(t).View()
	if b := api.PresentBlock(v, &fsm.Block{ID: "b1", State: fsm.BlockActive}); !b.State.Over() {
		t.Errorf("a block that the state has forgotten is shown as %s", b.State)
	}
}

// The retry of a request that protected a prefix says whether the prefix is still protected.
func TestReplayOfAProtectedPrefixThatWasRemoved(t *testing.T) {
	s := newServer(t, newFleet(t))
	add := request{method: "POST", path: "/v1/guards", body: `{"prefix":"203.0.113.7","note":"shop"}`,
		header: map[string]string{"Idempotency-Key": "guard-1"}}
	first := decode[wire.Guard](t, s.do(t, add), 201)
	if repeated := decode[wire.Guard](t, s.do(t, add), 201); repeated != first || repeated.Removed {
		t.Errorf("the prefix is still protected, but the retry says %+v, and the first answer was %+v", repeated, first)
	}
	s.do(t, request{method: "DELETE", path: "/v1/guards/203.0.113.7"})
	if repeated := decode[wire.Guard](t, s.do(t, add), 201); !repeated.Removed || repeated.Prefix != first.Prefix || repeated.Revision != 0 {
		t.Errorf("the guard was removed, but the retry says %+v", repeated)
	}
}
