package nft

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestOnlyForeignChangesAreNoticed: an own transaction must cause no events, because they would cost 8 KiB for each element.
func TestOnlyForeignChangesAreNoticed(t *testing.T) {
	n, changes := newNetNS(t), NewChanges()
	k := adopted(t, n, func(o *Options) { o.Changes = changes })
	ctx, cancel := context.WithCancel(t.Context())
	var notices atomic.Int64
	ended := make(chan error, 1)
	go func() { ended <- changes.Listen(ctx, k.opts.NetNS, func() { notices.Add(1) }) }()
	wait.Until(t, "the listener is ready", func() bool { defer changes.take()(); return changes.events != nil })
	apply(t, k, 1, story(), nil)
	n.Run("nft", "add", "table", "inet", "other") // two events: the table, and the end of the transaction
	wait.Until(t, "a foreign change is noticed", func() bool { return notices.Load() > 0 })
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if got := notices.Load(); got > 2 {
		t.Errorf("%d notices of one own and one foreign transaction, want at most 2", got)
	}
}
