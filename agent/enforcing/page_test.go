package enforcing

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// TestNoBlockWaitsForThePage: while the page's routing rules wait for the kernel, blocks take effect. Only a redirect's receipt waits.
func TestNoBlockWaitsForThePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, calls := newBench(t, 0), make(chan bool)
		o := b.options()
		o.ShowPage = func(ctx context.Context, wanted bool) {
			select {
			case calls <- wanted:
			case <-ctx.Done():
			}
		}
		b.enforcer = New(o)
		b.enforcer.Begin()
		nics := []fsm.NIC{{MAC: fsm.MAC{2, 0, 0, 0, 0, 1}, Tap: "tap1", Addresses: []netip.Addr{netip.MustParseAddr("203.0.113.5")}}}
		b.enforcer.SetLocal(func(l *enforce.Local) {
			l.PagePort, l.Reported, l.NICs = 7480, true, enforce.MapOf(map[string][]fsm.NIC{"vm1": nics})
		})
		b.run()
		close(b.caughtUp)
		b.apply(fsm.ObserveVM{ID: "vm1", Name: "vm1", Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, NICs: nics, Epoch: 1})
		redirect := b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Terms: fsm.Terms{Kind: fsm.Redirect}}).Block
		for _, step := range []struct {
			address string
			open    bool
		}{{"198.51.100.7/32", true}, {"198.51.100.8/32", false}} {
			synctest.Wait()
			urgent := b.block(step.address)
			b.enforcer.awaitPage(t.Context(), []string{urgent.ID})
			confirmed := make(chan struct{}, 1)
			go func() { b.enforcer.awaitPage(t.Context(), []string{redirect.ID}); confirmed <- struct{}{} }()
			synctest.Wait()
			if enforced, _ := b.enforcer.Standing(); enforced != b.index || !b.kernel.HasPrefix(step.address) {
				t.Fatalf("the block of %s waits for the page", step.address)
			}
			if len(confirmed) > 0 {
				t.Fatal("the redirect does not wait for the page")
			}
			open := <-calls
			if open && !step.open { // each push asks for the page again while it is wanted
				open = <-calls
			}
			if open != step.open {
				t.Fatalf("the page is open: %t, want %t", open, step.open)
			}
			<-confirmed
			if step.open {
				b.apply(fsm.LiftBlock{ID: redirect.ID})
			}
		}
	})
}
