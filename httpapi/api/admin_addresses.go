package api

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
)

// maxAddressesOfActor limits how many addresses are remembered for one token or user. This also limits the raft log entries that read
// requests can cause.
const maxAddressesOfActor = 32

// addressTries records when this node last tried to store each address, so that requests do not repeat a write that is on its way.
type addressTries struct {
	mu sync.Mutex
	at map[fsm.Administrator]time.Time
}

func (t *addressTries) due(a fsm.Administrator, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.at[a]) < time.Minute {
		return false
	}
	if t.at == nil || len(t.at) >= fsm.MaxObjectsOfKind {
		t.at = map[fsm.Administrator]time.Time{}
	}
	t.at[a] = now
	return true
}

// RememberAddress stores in the background that a token or user was used from an address, at most once a day for each address. Tokens,
// users and sessions store one address themselves, so a call is only needed if that address may be replaced or deleted.
func (a *Authenticator) RememberAddress(ctx context.Context, actor, from string, used time.Time) {
	address, err := netip.ParseAddr(from)
	if err != nil || address.IsLoopback() {
		return
	}
	v, admin := a.backend.View(), fsm.Administrator{Address: address.Unmap().WithZone(""), Actor: actor}
	put, needed := v.RememberAdministrator(admin, used)
	if !needed || !a.addressTries.due(admin, a.clock()) {
		return
	}
	if ops := v.MakeRoomFor(put, actor, maxAddressesOfActor); len(ops) > 0 {
		a.recordUse(ctx, fsm.Command{Actor: actor, Op: fsm.Batch{Ops: ops}})
	}
}
