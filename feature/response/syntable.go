package response

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/table"
)

// synTable lets this node answer TCP connection requests (SYN) in the place of VMs. The kernel answers with a cookie, and connects to the
// VM only after the client has sent the cookie back. So requests with forged sources never reach the VM. The rules see only packets that
// this node routes, not those that only pass a bridge. The table exists while a service is answered or a connection needs it. The methods
// are safe for concurrent use.
type synTable struct {
	table   feature.Table
	proxied feature.Connections

	mu       sync.Mutex // guards below
	services []service  // for which the kernel answers
	held     bool       // this process has written the table; false at first, although an earlier process may have left one
	rest     time.Time  // until then, Release does nothing
	// ended has the services for which the kernel answered until lately, with the time until which clients may still finish a handshake.
	ended map[service]time.Time
}

// releaseInterval is how often Release looks for connections. A handshake that was under way when a service ended is over by then.
const releaseInterval = 30 * time.Second

var errNoSynProxy = errors.New("the kernel has no SYN proxy for nftables (CONFIG_NFT_SYNPROXY, CONFIG_NFT_CT, CONFIG_SYN_COOKIES)")

// Supported returns an error if this node can't answer connection requests. It reads a setting of the network namespace of the calling
// thread.
func (k *synTable) Supported(ctx context.Context) error {
	err := k.table.Supports(ctx, rules(nil, nil))
	if errors.Is(err, table.ErrUnsupported) {
		return fmt.Errorf("%w: %w", errNoSynProxy, err)
	}
	if err != nil {
		return err
	}
	if loose, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_tcp_loose"); err == nil && strings.TrimSpace(string(loose)) == "0" {
		return errors.New("net.netfilter.nf_conntrack_tcp_loose is 0, so connections that conntrack does not know yet would be cut")
	}
	return nil
}

// Apply makes the kernel answer for these services and no others. Connections that exist, also those that were made through the proxy, go
// on.
func (k *synTable) Apply(ctx context.Context, services []service) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.held && len(services) == 0 {
		// A table that an earlier process has left may serve connections. Release removes it when no connection needs it.
		if exists, err := k.exists(ctx); err != nil || !exists {
			return err
		}
	}
	if err := k.write(ctx, services); err != nil {
		return fmt.Errorf("answer connection requests for VMs: %w", err)
	}
	k.rest = time.Now().Add(releaseInterval)
	return nil
}

// write writes the rules for these services, and for those that have ended within the last releaseInterval.
func (k *synTable) write(ctx context.Context, services []service) error {
	now, ended := time.Now(), map[service]time.Time{}
	maps.Copy(ended, k.ended)
	for _, s := range k.services {
		ended[s] = now.Add(releaseInterval)
	}
	maps.DeleteFunc(ended, func(s service, until time.Time) bool { return !now.Before(until) || slices.Contains(services, s) })
	if err := k.table.Apply(ctx, rules(services, slices.SortedFunc(maps.Keys(ended), service.compare))); err != nil {
		return err
	}
	k.services, k.ended, k.held = slices.Clone(services), ended, true
	return nil
}

// Check returns an error if another program changed the table. The next Apply restores it.
func (k *synTable) Check(ctx context.Context) error { return k.table.Check(ctx) }

// exists reports whether the kernel has the table.
func (k *synTable) exists(ctx context.Context) (bool, error) {
	sets, err := k.table.Elements(ctx)
	return len(sets) > 0, err
}

// Release removes the rules of services that have ended, and the table once no service is answered and no connection needs it. Connections
// that were made through the proxy need the table, because the kernel translates their sequence numbers only while a rule exists. Release
// may be called often: it looks for connections once in releaseInterval.
func (k *synTable) Release(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.held || time.Now().Before(k.rest) {
		return nil
	}
	if len(k.services) > 0 {
		if len(k.ended) > 0 {
			return k.write(ctx, k.services)
		}
		return nil
	}
	k.rest = time.Now().Add(releaseInterval)
	anywhere := []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	needed, err := k.connections(ctx, anywhere)
	if err != nil || len(needed) > 0 {
		return err
	}
	if err := k.table.Apply(ctx); err != nil {
		return err
	}
	k.ended, k.held = nil, false
	return nil
}

// Connections returns the conntrack entries of connections to these addresses that the SYN proxy has accepted. They include the offsets by
// which the kernel translates the sequence numbers.
func (k *synTable) Connections(ctx context.Context, to []netip.Prefix) ([][]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.connections(ctx, to)
}

func (k *synTable) connections(ctx context.Context, to []netip.Prefix) ([][]byte, error) {
	if exists, err := k.exists(ctx); err != nil || !exists {
		return nil, err // without asking conntrack, which would load its modules
	}
	return k.proxied.List(ctx, to)
}

// Take adds entries that Connections has returned on another node, so that the connections go on here. Entries that exist already are
// kept, or overwritten if replace is set.
func (k *synTable) Take(ctx context.Context, connections [][]byte, replace bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	exists, err := k.exists(ctx)
	if err != nil {
		return err
	}
	if !exists { // the kernel only translates sequence numbers while there is a table
		if err := k.write(ctx, k.services); err != nil {
			return err
		}
	}
	k.rest = time.Now().Add(releaseInterval)
	return k.proxied.Add(ctx, connections, replace)
}

// Forget deletes the conntrack entries of the connections to these prefixes that the SYN proxy has accepted.
func (k *synTable) Forget(ctx context.Context, to []netip.Prefix) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if exists, err := k.exists(ctx); err != nil || !exists {
		return err
	}
	return k.proxied.Delete(ctx, to)
}
