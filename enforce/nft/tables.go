package nft

import (
	"cmp"
	"errors"
	"io"
	"sync"

	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Tables gives features access to their nftables tables, and to connection tracking.
type Tables struct {
	opts Options
	mu   sync.Mutex // guards open
	open []io.Closer
}

// NewTables returns a Tables that has not connected to the kernel yet. The options Table, ExactSize, MaskedSize and TapSize are not used.
func NewTables(o Options) *Tables { return &Tables{opts: o} }

// Open returns the driver of the tables palisade_NAME. Call it only once for each name: two drivers of the same tables would undo each
// other's changes.
func (t *Tables) Open(name string) *Table {
	o := t.opts
	o.Table = "palisade_" + name
	o, err := o.withDefaults("", 0)
	k := &Table{driver: driver{connection: connection{opts: o}, families: append(ruleset.DeviceTables(), ruleset.NodeTables()...)},
		invalid: err}
	k.devices.hooks = newHooks(o, nil)
	t.opened(k)
	return k
}

// Connections returns the entries of connection tracking.
func (t *Tables) Connections() *Connections { return t.connections(false) }

// Proxied returns the entries of connections that the SYN proxy of this node has accepted.
func (t *Tables) Proxied() *Connections { return t.connections(true) }

func (t *Tables) connections(proxied bool) *Connections {
	k := &Connections{connection: connection{opts: t.opts}, proxied: proxied}
	k.opts.BufferBytes = cmp.Or(k.opts.BufferBytes, defaultBuffer)
	t.opened(k)
	return k
}

func (t *Tables) opened(k io.Closer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open = append(t.open, k)
}

// Close closes all connections. The kernel keeps what it contains.
func (t *Tables) Close() (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range t.open {
		err = errors.Join(err, k.Close())
	}
	return err
}
