package nft

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// driver keeps the tables of one name in the kernel as they are declared. There is one for blocks, one for lists and one for each feature
// with tables. Kernel, Lists and Table embed it, and add how elements are loaded, which sets grow, and what an error means.
type driver struct {
	mu sync.Mutex // held by each exported method
	connection
	families ruleset.Families
	// tables is the last written or read declaration, without elements; nil if it is not known.
	tables ruleset.Ruleset
	// verifiedAt is the moment when the kernel was last found to contain the wanted tables.
	verifiedAt moment
	// The tables of features use only the hooks of devices, under mu.
	devices devices
}

// open connects to the kernel and changes nothing. table and chunkElements are defaults of the options.
func (d *driver) open(o Options, table string, chunkElements int) (err error) {
	if d.opts, err = o.withDefaults(table, chunkElements); err == nil {
		_, err = d.connected()
	}
	return err
}

// Close closes the connection. The kernel keeps enforcing what it contains.
func (d *driver) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tables = nil
	return d.hangUp()
}

func (d *driver) writer() *ruleset.Writer {
	return &ruleset.Writer{Table: d.opts.Table, Dormant: d.opts.dormant, Families: d.families}
}

// read reads the tables and passes them to the callback enough. It reads the elements only of sets for which the callback elements returns
// true. It reads again if any program changed rules meanwhile, unless enough returns true. It returns the moment before the first reading.
func (d *driver) read(ctx context.Context, elements func(set string) bool, enough func(ruleset.Ruleset) bool) (at moment, err error) {
	if at, err = d.now(ctx); err == nil {
		err = d.wire.Read(ctx, d.families, d.opts.Table, elements, enough)
	}
	return at, err
}

// confirm asks the kernel for elements, and returns an error unless each is present or absent as its query says.
func (d *driver) confirm(ctx context.Context, queries []nfnetlink.Query) error {
	answers, err := d.wire.Get(ctx, d.opts.Table, queries)
	if err != nil {
		return err
	}
	for i, a := range answers {
		if q := queries[i]; a.Found == q.Gone || a.Found && a.Chain != q.Chain {
			return fmt.Errorf("read back: element %x of set %s %s: there %t, want %t; chain %q, want %q", q.Key, q.Family, q.Set, a.Found,
				!q.Gone, a.Chain, q.Chain)
		}
	}
	return nil
}

// retryOnce calls try, and once more with a new connection if it fails. try must be idempotent.
func (d *driver) retryOnce(ctx context.Context, try func() error) error {
	err := try()
	if err == nil {
		return nil
	}
	err = d.failed(err)
	if ctx.Err() != nil {
		return err
	}
	d.opts.Logger.WarnContext(ctx, "a request to nftables failed, trying again", "error", err)
	if retryErr := try(); retryErr != nil {
		return errors.Join(d.failed(retryErr), err)
	}
	return nil
}

// Exists reports whether one of the tables is in the kernel. It changes nothing.
func (d *driver) Exists(ctx context.Context) (exists bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err = d.retryOnce(ctx, func() (err error) {
		exists, err = d.exists(ctx, d.families)
		return err
	})
	return exists, err
}

// exists reports whether one of the families has a table of our name.
func (d *driver) exists(ctx context.Context, families ruleset.Families) (bool, error) {
	w, err := d.connected()
	if err != nil {
		return false, err
	}
	for _, f := range families {
		if _, found, err := w.Ask(ctx, unix.NFT_MSG_GETTABLE, f, nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME, d.opts.Table)); err != nil ||
			found {
			return found, err
		}
	}
	return false, nil
}

// findFamilies sets the families that this kernel supports. All but the optional one, which is ARP, are required.
func (d *driver) findFamilies(ctx context.Context, optional nfnetlink.Family) error {
	found, err := d.supports(ctx, optional)
	if err != nil {
		return err
	}
	d.families = ruleset.NodeTables()
	if !found {
		d.families = d.families.Without(ruleset.ARP)
	}
	return nil
}

// supports reports whether the kernel supports a family.
func (d *driver) supports(ctx context.Context, f nfnetlink.Family) (bool, error) {
	if there, err := d.exists(ctx, ruleset.Families{f}); err != nil || there {
		return there, err
	}
	err := d.try(ctx, ruleset.New(ruleset.Families{f}))
	switch {
	case isRefusal(err) && (errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EAFNOSUPPORT)):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("ask the kernel for tables of family %s: %w", f, err)
	}
	return true, nil
}

// try asks whether the kernel would accept tables. If not, the error is a RefusedError. Nothing changes, because the transaction ends with
// a message that the kernel always refuses. It uses a connection of its own, since more refusals may follow the first one.
func (c *connection) try(ctx context.Context, want ruleset.Ruleset) error {
	w, err := ruleset.Dial(c.opts.NetNS, c.opts.BufferBytes)
	if err != nil {
		return err
	}
	defer func() { _ = w.Close() }()
	b := &ruleset.Writer{Table: c.opts.Table + "_probe", Families: slices.Collect(maps.Keys(want))}
	b.Replace(b.Create(nil, want), want)
	last := b.Len()
	b.DeleteSet(b.Families.Home(), "none")
	err = w.Commit(ctx, &b.Batch)
	if err == nil {
		return errors.New("the kernel took a transaction that it had to refuse")
	}
	if refused, ok := errors.AsType[*nfnetlink.RefusedError](err); ok && refused.Message == last {
		return nil
	}
	return err
}

// Copied reports whether nft has loaded the tables from a file, and no driver has repaired them since. Such tables have log index 0. Copied
// changes nothing, and may be called at any time.
func (d *driver) Copied(ctx context.Context) (copied bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err = d.retryOnce(ctx, func() error {
		_, err := d.read(ctx, ruleset.OnlyMarker, func(r ruleset.Ruleset) bool { copied = r.Copied(d.families); return true })
		return err
	})
	return copied, err
}
