package nft

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"github.com/palisade/palisade/enforce/nft/internal/conntrack"
)

// Connections has the entries of a kernel's connection tracking (conntrack). The entries stay in the kernel's encoding, so that another
// node also gets their marks, zones and offsets of sequence numbers. Connections is safe for concurrent use. Tables.Connections and
// Tables.Proxied create it.
type Connections struct {
	mu sync.Mutex // held by each exported method
	connection
	proxied bool // List returns only connections that the SYN proxy has accepted
}

// Close closes the connection to the kernel.
func (k *Connections) Close() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.hangUp()
}

// List returns the entries of connections from and to these prefixes. If Tables.Proxied has created k, List returns only connections to
// them that the SYN proxy has accepted. It leaves out those whose addresses or ports this node translates (NAT), because another node could
// not continue them.
func (k *Connections) List(ctx context.Context, of []netip.Prefix) ([][]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	all, err := k.client().List(ctx, of)
	if err != nil {
		return nil, fmt.Errorf("list connections: %w", k.failed(err))
	}
	return all, nil
}

// Add adds entries that List has returned on another node, so that the connections go on here. Existing entries are kept, or overwritten if
// replace is set. An existing entry without the offsets of sequence numbers that the new one has is always overwritten: the kernel creates
// such an entry if a packet arrives before Add is called. Afterwards the kernel accepts every sequence number of all these connections.
func (k *Connections) Add(ctx context.Context, entries [][]byte, replace bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	for _, e := range entries {
		if err := k.client().Add(ctx, e, replace); err != nil {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("add %d connections: %w", len(entries), k.failed(err))
	}
	return nil
}

// Delete deletes the entries that List returns. The node then takes the next packet of such a connection for the first packet of a new one.
func (k *Connections) Delete(ctx context.Context, of []netip.Prefix) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	all, err := k.client().List(ctx, of)
	for _, e := range all {
		err = errors.Join(err, k.client().Remove(ctx, e))
	}
	if err != nil {
		return fmt.Errorf("delete connections: %w", k.failed(err))
	}
	return nil
}

func (k *Connections) client() conntrack.Client {
	return conntrack.Client{Connect: k.connected, Proxied: k.proxied}
}
