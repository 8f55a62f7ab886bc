package nft

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// connection is a netlink connection that is opened on first use and again after an error.
type connection struct {
	opts Options
	wire *ruleset.Conn // nil: dial first
}

func (c *connection) connected() (*ruleset.Conn, error) {
	if c.wire == nil {
		w, err := ruleset.Dial(c.opts.NetNS, c.opts.BufferBytes)
		if err != nil {
			return nil, err
		}
		c.wire, w.Dormant = w, c.opts.dormant
	}
	return c.wire, nil
}

func (c *connection) hangUp() error {
	w := c.wire
	c.wire = nil
	if w == nil {
		return nil
	}
	return w.Close()
}

// failed closes the connection after an error, because a late answer could be taken for the answer to another request. It returns the error
// with a hint for the operator.
func (c *connection) failed(err error) error {
	if errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.EMSGSIZE) {
		c.opts.BufferBytes = min(max(c.opts.BufferBytes*16, 4<<20), nfnetlink.BufferBytesMost)
	}
	err = errors.Join(err, c.hangUp())
	switch {
	case errors.Is(err, unix.EPERM):
		return fmt.Errorf("%w (CAP_NET_ADMIN is needed, and the tables must have no other owner)", err)
	case errors.Is(err, unix.EAFNOSUPPORT), errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.EPROTONOSUPPORT):
		return fmt.Errorf("%w (nf_tables with the bridge and inet families is needed: CONFIG_NF_TABLES_BRIDGE, CONFIG_NF_TABLES_INET)", err)
	}
	return err
}

// Changes orders and counts the transactions of this process in a network namespace. Every Kernel, Lists and Tables that works in the
// namespace must share one Changes. Then none of them mistakes a transaction of another for one by a foreign program, and an urgent change
// waits for at most one transaction of a list that is loading. It is safe for concurrent use.
type Changes struct {
	// turn is held during a transaction. It is a channel because that serves waiting goroutines in order. A mutex would often be taken
	// again by a list that is loading before a waiting block has woken up.
	turn chan struct{}
	made uint32
}

// NewChanges returns a Changes for a process that has not changed any rules yet.
func NewChanges() *Changes { return &Changes{turn: make(chan struct{}, 1)} }

// moment identifies a state of the rules in a network namespace.
type moment struct {
	generation uint32 // of the kernel: one more for each transaction of any program that changed something
	made       uint32 // how many of these transactions were our own, as Changes has counted
}

// undisturbed reports whether no other program has changed rules between m and now. For the zero moment it returns false.
func (m moment) undisturbed(now moment) bool {
	return m.generation != 0 && now.generation-m.generation == now.made-m.made
}

// take waits for the turn and returns a function that gives it back.
func (c *Changes) take() (end func()) {
	c.turn <- struct{}{}
	return func() { <-c.turn }
}

// now returns the current moment.
func (c *connection) now(ctx context.Context) (moment, error) {
	w, err := c.connected()
	if err != nil {
		return moment{}, err
	}
	defer c.opts.Changes.take()()
	generation, err := w.Generation(ctx)
	return moment{generation, c.opts.Changes.made}, err
}

// committer commits a transaction.
type committer func(context.Context, *nfnetlink.Batch) error

// commit commits a transaction that the caller does not verify completely, so it counts like one by another program: the next Check reads
// the rules.
func (c *connection) commit(ctx context.Context, b *nfnetlink.Batch) error {
	defer c.opts.Changes.take()()
	return c.wire.Commit(ctx, b)
}

// commitSure commits a transaction that the caller reads back, so that the next Check does not have to. The transaction must change
// something, because the kernel does not count one without effect.
func (c *connection) commitSure(ctx context.Context, b *nfnetlink.Batch) error {
	defer c.opts.Changes.take()()
	err := c.wire.Commit(ctx, b)
	if err == nil && b.Len() > 0 {
		c.opts.Changes.made++
	}
	return err
}
