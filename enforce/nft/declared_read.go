package nft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/featurelayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/nft/syntax"
	"github.com/palisade/palisade/enforce/table"
)

// Supports returns an error if the kernel can't contain these tables: table.ErrUnsupported if it lacks a feature that they need. It changes
// nothing.
func (t *Table) Supports(ctx context.Context, tables ...table.Table) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	want, err := featurelayout.Declare(tables)
	if err = cmp.Or(t.invalid, err); err != nil {
		return err
	}
	if want, err = want.Whole(); err != nil {
		return err
	}
	err = t.try(ctx, want.Tables)
	if isRefusal(err) && !errors.Is(err, unix.EPERM) && !errors.Is(err, unix.ENOMEM) {
		return fmt.Errorf("%w: %w", table.ErrUnsupported, err)
	}
	return err
}

// Elements returns the elements that the kernel contains now, by the name of their set. Sets that have the same name in several families
// are combined. Sets that rules fill have no elements in the result. Without tables of this name it returns no sets.
func (t *Table) Elements(ctx context.Context) (map[string]table.Elements, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	found := map[string]map[string]struct{}{}
	err := t.retryOnce(ctx, func() error { return t.list(ctx, found) })
	if err != nil {
		t.current = nil
		return nil, fmt.Errorf("read tables %s: %w", t.opts.Table, err)
	}
	all := make(map[string]table.Elements, len(found))
	for set, elements := range found {
		all[set] = enforce.MapOf(elements)
	}
	return all, nil
}

func (t *Table) list(ctx context.Context, found map[string]map[string]struct{}) error {
	var tables ruleset.Ruleset
	if _, err := t.read(ctx, ruleset.NoSet, func(r ruleset.Ruleset) bool { tables = r; return true }); err != nil {
		return err
	}
	for f, in := range tables {
		for name, set := range in.Sets {
			if found[name] == nil {
				found[name] = map[string]struct{}{}
			}
			typ, known := syntax.TypeOf(set.KeyType)
			if !known || set.Flags&unix.NFT_SET_EVAL != 0 {
				continue
			}
			err := t.wire.Elements(ctx, f, t.opts.Table, name, func(e nfnetlink.Element) {
				if text, err := typ.Element(e.Key[:min(int(set.KeyLen), len(e.Key))]); err == nil {
					found[name][text] = struct{}{}
				}
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Counters returns what the elements of a set have counted, summed over all families, also in tables that an earlier process has left. It
// returns nothing for tables that another program has replaced by a copy, because a copy has the counts of the past. For the name of
// a regular chain, it returns the sum of the counters in its rules, as the element "".
func (t *Table) Counters(ctx context.Context, set string) (map[string]enforce.Counter, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	counters, err := t.count(ctx, set)
	replaced := false
	if err == nil && len(counters) > 0 {
		replaced, err = t.replaced(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("read counters of tables %s: %w", t.opts.Table, t.failed(err))
	}
	if replaced {
		clear(counters)
	}
	return counters, nil
}

func (t *Table) count(ctx context.Context, name string) (map[string]enforce.Counter, error) {
	if _, err := t.connected(); err != nil {
		return nil, err
	}
	var tables ruleset.Ruleset
	if t.current != nil {
		tables = t.current.Tables
	} else if _, err := t.read(ctx, ruleset.NoSet, func(r ruleset.Ruleset) bool { tables = r; return true }); err != nil {
		return nil, err
	}
	counters := make(map[string]enforce.Counter)
	for f, in := range tables {
		set := in.Sets[name]
		if set == nil && in.Exists {
			chain, err := t.wire.ReadChain(ctx, f, t.opts.Table, name)
			if err != nil {
				return nil, err
			}
			if len(chain.Rules) > 0 {
				counters[""] = counters[""].Plus(chain.Counter)
			}
		}
		if set == nil {
			continue
		}
		typ, _ := syntax.TypeOf(set.KeyType)
		err := t.wire.Elements(ctx, f, t.opts.Table, name, func(e nfnetlink.Element) {
			if text, err := typ.Element(e.Key[:min(int(set.KeyLen), len(e.Key))]); err == nil {
				counters[text] = counters[text].Plus(e.Counter)
			}
		})
		if err != nil && !errors.Is(err, unix.ENOENT) { // a set that another program has deleted counts nothing
			return nil, err
		}
	}
	return counters, nil
}

// readHandles returns the numbers that the kernel has given to those of the tables that exist.
func (t *Table) readHandles(ctx context.Context, families ruleset.Families) (map[nfnetlink.Family]string, error) {
	const attrHandle = 4 // NFTA_TABLE_HANDLE
	handles := map[nfnetlink.Family]string{}
	for _, f := range families {
		answer, found, err := t.wire.Ask(ctx, unix.NFT_MSG_GETTABLE, f, nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME, t.opts.Table))
		if err != nil {
			return nil, err
		}
		if handle, _ := nfnetlink.FindAttr(answer, attrHandle); found {
			handles[f] = string(handle)
		}
	}
	return handles, nil
}

// replaced reports whether a table was deleted and made again since the last Apply, as when a saved ruleset is loaded.
func (t *Table) replaced(ctx context.Context) (bool, error) {
	now, err := t.readHandles(ctx, slices.Collect(maps.Keys(t.handles)))
	for f, handle := range now {
		if handle != t.handles[f] {
			return true, nil
		}
	}
	return false, err
}
