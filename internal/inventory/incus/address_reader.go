package incus

import (
	"cmp"
	"context"
	"encoding/hex"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/util/loop"
)

// addressReader keeps an addressBook up to date. It runs beside the listing of instances, so that it never delays the block of a new tap.
type addressReader struct {
	book     atomic.Pointer[addressBook]
	outdated atomic.Bool   // a network may have changed
	changed  chan struct{} // of capacity 1

	// Owned by run.
	relayed bool
	readAt  time.Time // of the networks
}

func (r *addressReader) current() *addressBook {
	return cmp.Or(r.book.Load(), &addressBook{problem: "the networks of Incus have not been read yet"})
}

// run reads the leases every few seconds, because the daemon has no event for them.
func (r *addressReader) run(ctx context.Context, socket string) {
	for {
		start := time.Now()
		book, err := r.read(ctx, socket)
		if err != nil {
			r.outdated.Store(true)
			book = new(*r.current())
			book.problem = "the networks of Incus: " + err.Error()
		}
		if !reflect.DeepEqual(r.book.Swap(book), book) {
			loop.Wake(r.changed)
		}
		if !loop.Sleep(ctx, max(recheck, time.Since(start))) {
			return
		}
	}
}

func (r *addressReader) read(ctx context.Context, socket string) (*addressBook, error) {
	book := *r.current()
	if r.outdated.Swap(false) || time.Since(r.readAt) >= poll.FollowedInterval {
		all, err := r.networks(ctx, socket)
		if err != nil {
			return nil, err
		}
		addresses, err := os.ReadFile("/proc/self/net/if_inet6")
		if unlessMissing(err) != nil {
			return nil, err
		}
		book.networks, book.onLink, r.readAt = *all, parseOnLink(string(addresses)), time.Now()
	}
	found, err := r.leases(ctx, socket)
	if err == nil && !reflect.DeepEqual(*found, book.leases) && loop.Sleep(ctx, rewriteTime) {
		var again *leases
		if again, err = r.leases(ctx, socket); book.leases != nil && !reflect.DeepEqual(found, again) {
			found = &book.leases
		}
	}
	if err != nil {
		return nil, err
	}
	book.leases, book.problem = *found, ""
	return &book, nil
}

// rewriteTime is how long changed leases must stay the same until they count. Their files are rewritten in place, so a reader can find them
// empty.
const rewriteTime = 100 * time.Millisecond

func (r *addressReader) networks(ctx context.Context, socket string) (*networks, error) {
	s, err := get[server](ctx, socket, serverPath)
	if err != nil {
		return nil, err
	}
	r.relayed = s.Relayed
	if r.relayed {
		return get[networks](ctx, socket, networksPath)
	}
	return readNetworks(ctx, socket)
}

func (r *addressReader) leases(ctx context.Context, socket string) (*leases, error) {
	if r.relayed {
		return get[leases](ctx, socket, leasesPath)
	}
	return readLeases(dataDir(socket))
}

// parseOnLink returns the global /64 networks in the kernel's list of addresses, whose lines are "address index length scope flags name".
func parseOnLink(list string) map[string][]netip.Prefix {
	onLink := map[string][]netip.Prefix{}
	for line := range strings.Lines(list) {
		fields := strings.Fields(line)
		if len(fields) != 6 || fields[2] != "40" { // hexadecimal
			continue
		}
		bytes, _ := hex.DecodeString(fields[0])
		if address, _ := netip.AddrFromSlice(bytes); address.IsGlobalUnicast() {
			onLink[fields[5]] = append(onLink[fields[5]], netip.PrefixFrom(address, 64).Masked())
		}
	}
	return onLink
}
