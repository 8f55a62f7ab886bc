// Package nft makes the kernel's nf_tables contain the elements that package enforce computes, and verifies them. It owns the tables
// `bridge palisade`, `arp palisade` and `inet palisade`, the table `netdev palisade` while there are devices that need it, and XDP
// programs of its own. It changes nothing else. Neither an error nor the start or exit of the process removes a drop.
package nft

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Errors that callers can test for. Other errors of Kernel's methods come from the kernel.
var (
	// ErrNotAdopted is returned until the first Adopt has succeeded.
	ErrNotAdopted = errors.New("the kernel has not been adopted")
	// ErrBackwards is returned for a delta with a lower log index than that of the kernel.
	ErrBackwards = errors.New("the kernel already enforces a later log index")

	errNotKept = errors.New("this kernel does not store nftables rules as they are sent (Linux 5.10 or later is needed)")
)

// Kernel enforces blocks in one network namespace. Its methods are safe for concurrent use, and change elements one after the other. Only
// one Kernel may work on a table.
type Kernel struct {
	driver
	adopted bool
	sets    map[nftset.ID]*nftset.Live
	shadow  map[enforce.Element]struct{}       // what the kernel was last seen to contain
	jumps   map[nftset.Place]enforce.Treatment // the chains of those elements that have one
	any     blocklayout.AnyCounts              // the keys in the sets for the first look
	index   uint64                             // the log index whose blocks the kernel enforces
	// want is nil unless a change has failed. Then it is what the kernel must contain, and shadow may be wrong.
	want         map[enforce.Element]struct{}
	resizeFailed atomic.Bool // see resize
	rest         time.Time   // until then Check does not ask for all elements
	used         time.Time   // when elements were last changed
	// repaired lists differences that a change found and repaired before a check did. The next check reports them.
	repaired []string

	// deviceMu is held during all work on single devices, and is taken before mu. Only this lock is held while a call waits for the kernel's
	// lock on interfaces, so that a block does not wait too.
	deviceMu sync.Mutex
	xdp      xdpPrograms

	asker asker
	// checker is the connection on which checks read. Its lock is taken before all others.
	checker asker
	touched map[enforce.Element]bool // the elements that were changed during a check's reading; nil without one
}

// Open connects to the kernel. It changes nothing. Call Adopt next; only Exists, Index, Missing, Firewalls and Flowtables may be called
// before.
func Open(o Options) (*Kernel, error) {
	k := &Kernel{driver: driver{families: ruleset.NodeTables()}}
	if err := k.open(o, "palisade", 1_000); err != nil {
		return nil, err
	}
	k.devices.hooks, k.devices.blocking = newHooks(k.opts, Device.hooked), true
	k.xdp.NetNS, k.asker.opts = k.opts.NetNS, k.opts
	k.xdp.find, k.checker.opts = k.xdp.Find, k.opts
	return k, nil
}

// Close closes the connection. The kernel keeps enforcing what it contains.
func (k *Kernel) Close() error {
	k.checker.mu.Lock()
	defer k.checker.mu.Unlock()
	k.deviceMu.Lock()
	defer k.deviceMu.Unlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.adopted = false
	return errors.Join(k.hangUp(), k.devices.close(), k.xdp.Close(), k.asker.close(), k.checker.hangUp())
}

// Index reads the log index whose blocks the kernel enforces. It is 0 if there are no tables, or if their first change was never completed.
func (k *Kernel) Index(ctx context.Context) (index uint64, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	err = k.retryOnce(ctx, func() error {
		w, err := k.connected()
		if err != nil {
			return err
		}
		home := k.families.Home()
		t, err := w.ReadTable(ctx, home, k.opts.Table, ruleset.OnlyMarker, make(map[string]int))
		if err == nil {
			index = ruleset.Ruleset{home: t}.Index(k.families)
		}
		return err
	})
	return index, err
}

// Contents is what Adopt found in the kernel.
type Contents struct {
	Index    uint64 // the log index whose blocks the kernel enforces, 0 if none is recorded
	Elements map[enforce.Element]struct{}
	// Intact reports that everything was as a Kernel leaves it, so nothing had to be created or repaired.
	Intact bool
}

// Adopt reads what the kernel contains. If everything is intact it writes nothing. Otherwise it creates what is missing and repairs
// differences, while existing drops stay in force. An element that was deleted from some of the tables is restored. The caller owns the
// result.
func (k *Kernel) Adopt(ctx context.Context) (Contents, error) {
	found, err := k.adopt(ctx)
	if err == nil {
		err = k.awaitXDP(ctx)
	}
	if err != nil {
		return Contents{}, fmt.Errorf("adopt the kernel: %w", err)
	}
	return found, nil
}

func (k *Kernel) adopt(ctx context.Context) (Contents, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var intact bool
	err := k.retryOnce(ctx, func() (err error) {
		if err := k.choose(ctx, ruleset.ARP); err != nil {
			return err
		}
		intact, err = k.load(ctx)
		return err
	})
	if err != nil {
		return Contents{}, err
	}
	k.adopted, k.want = true, nil
	if err := k.bringDevices(ctx, nil); err != nil {
		return Contents{}, err
	}
	return k.contents(intact), nil
}

func (k *Kernel) contents(intact bool) Contents {
	return Contents{Index: k.index, Elements: maps.Clone(k.shadow), Intact: intact}
}

// Contents returns what the kernel was last found to contain, without reading it again. ok is false if that is not known: before Adopt,
// and after a failed change.
func (k *Kernel) Contents() (contents Contents, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.contents(true), k.adopted && k.want == nil
}

// load reads the kernel into shadow, and repairs the tables as Adopt describes. intact reports that there was nothing to repair. If the
// kernel refuses the table of devices, the others are repaired without it.
func (k *Kernel) load(ctx context.Context) (intact bool, err error) {
	intact = true
	for attempt := 1; ; attempt++ {
		var r ruleset.Ruleset
		at, err := k.read(ctx, nftset.BlockSet, func(read ruleset.Ruleset) bool { r = read; return false })
		if err != nil {
			return false, err
		}
		if r.Copied(k.families) && !k.hasDevices() { // the file may have brought a table of devices, too
			if err := k.findDevices(ctx); err != nil {
				return false, err
			}
			if k.hasDevices() {
				continue
			}
		}
		in := blocklayout.Inspect(k.families, r, k.newSize)
		if len(in.Problems) == 0 {
			k.verifiedAt, k.rest = at, time.Now().Add(restAfter(len(in.Elements)))
			k.tables, k.sets, k.shadow, k.jumps, k.any, k.index = in.Tables, in.Sets, in.Elements, in.Jumps, in.Any, in.Index
			for _, s := range k.sets {
				s.Changed = time.Now()
			}
			return intact && !in.MarkerLost, nil
		}
		intact, k.xdp.recorded = false, false
		err = fmt.Errorf("%w: %q", errNotKept, in.Problems)
		if attempt < 3 {
			k.opts.Logger.InfoContext(ctx, "repairing nftables", "table", k.opts.Table, "found", in.Problems)
			err = k.repair(ctx, in, k.commit)
		}
		if err != nil {
			if !k.spareDevices(ctx, err) {
				return false, err
			}
			attempt = 0
		}
	}
}
