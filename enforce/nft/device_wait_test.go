package nft

import (
	"context"
	"sync"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestNoBlockWaitsForInterfaces: while the kernel's lock on interfaces holds up the work on XDP programs, a VM on a bridge can be blocked.
func TestNoBlockWaitsForInterfaces(t *testing.T) {
	b := &deviceBed{host: newNetNS(t)}
	b.host.Run("ip", "tuntap", "add", "vnet1", "mode", "tap")
	b.device(t, "vnet1", Read)
	k := adopted(t, b.host)
	b.set(t, k)
	apply(t, k, 1, elements(tap("vnet1")), nil)
	for name, work := range map[string]func(context.Context) error{
		"check":   func(ctx context.Context) error { _, err := k.Check(ctx); return err },
		"devices": func(ctx context.Context) error { return k.SetDevices(ctx, b.devices) },
		"heal":    k.Heal,
	} {
		t.Run(name, func(t *testing.T) {
			var running sync.WaitGroup
			defer running.Wait()
			waiting, unlocked, done := make(chan struct{}, 8), make(chan struct{}), make(chan error, 2)
			defer close(unlocked)
			k.xdp.find = func(index int, name string) (netlink.Link, error) {
				waiting <- struct{}{}
				<-unlocked
				return k.xdp.Find(index, name)
			}
			running.Go(func() {
				if err := work(t.Context()); err != nil {
					t.Error(err)
				}
			})
			<-waiting
			running.Go(func() {
				err := k.Apply(t.Context(), enforce.Delta{Index: 1, Add: elements(tap("on-" + name))})
				k.Unenforced() // as for a receipt
				done <- err
			})
			wait.Until(t, "the block is in force", func() bool { return len(done) > 0 })
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
	}
}
