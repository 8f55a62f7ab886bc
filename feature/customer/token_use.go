package customer

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// recordUseEvery limits how often the use of one token is written to the log.
const recordUseEvery = time.Hour

// tokenChecker accepts the tokens of accounts, and records when they were used.
type tokenChecker struct {
	node feature.Node
	used chan string // ids of the objects of tokens whose use is to be recorded
}

func newTokenChecker(n feature.Node) *tokenChecker {
	return &tokenChecker{node: n, used: make(chan string, 64)}
}

// find implements api.Customers.Find.
func (c *tokenChecker) find(view *fsm.View, hash [sha256.Size]byte) string {
	id, now := hex.EncodeToString(hash[:]), c.node.Now()
	t, known := shared.AccountTokens.Get(view, id)
	if expired := !t.ExpiresAt.IsZero() && !now.Before(t.ExpiresAt); !known || expired {
		return ""
	}
	if now.Sub(t.LastUsedAt) >= recordUseEvery {
		select {
		case c.used <- id:
		default: // a request must not wait for the log; the next one tries again
		}
	}
	return t.Account
}

// Run records uses until ctx ends.
func (c *tokenChecker) Run(ctx context.Context) error {
	for {
		select {
		case id := <-c.used:
			c.record(ctx, id)
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *tokenChecker) record(ctx context.Context, id string) {
	o, known := shared.AccountTokens.Object(c.node.View(), id)
	if !known {
		return
	}
	t, _ := shared.AccountTokens.Decode(o)
	if c.node.Now().Sub(t.LastUsedAt) < recordUseEvery {
		return
	}
	t.LastUsedAt = c.node.Now().UTC()
	// With the revision, this write can't bring back a token that was deleted meanwhile.
	if _, err := c.node.Commit(ctx, "node:"+c.node.ID, shared.AccountTokens.Put(id, t, o)); err != nil {
		c.node.Log.Debug("the use of a customer's token is not recorded", "token", t.ID, "err", err)
	}
}
