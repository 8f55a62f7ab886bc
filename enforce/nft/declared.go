package nft

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/enforce/nft/internal/featurelayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/table"
)

// Table keeps the tables of one name as they are declared. Its methods are safe for concurrent use and run one after the other. Neither an
// error nor the start or exit of the process removes anything from the kernel.
type Table struct {
	driver
	invalid error                       // why the options can't be used
	held    *featurelayout.Declaration  // what the kernel holds; nil if it is not known
	handles map[nfnetlink.Family]string // of the tables after the last Apply, see replaced
	rest    time.Time                   // until then Check does not read the tables
}

// Apply makes the kernel hold these tables and no others of this name. It returns nil after it has read back what it changed.
func (t *Table) Apply(ctx context.Context, tables ...table.Table) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	want, err := featurelayout.Declare(tables)
	if err = cmp.Or(t.invalid, err); err != nil {
		return err
	}
	err = t.retryOnce(ctx, func() (err error) {
		if err := t.bring(ctx, want); err != nil {
			return err
		}
		t.handles, err = t.readHandles(ctx, slices.Collect(maps.Keys(want.Tables)))
		return err
	})
	if err == nil {
		err = t.hook(ctx, tables)
	}
	if err != nil {
		t.held = nil
		return fmt.Errorf("change tables %s: %w", t.opts.Table, err)
	}
	t.held = want
	return nil
}

// bring changes the kernel from what it holds to what is wanted, and reads that back.
func (t *Table) bring(ctx context.Context, want *featurelayout.Declaration) error {
	if _, err := t.connected(); err != nil {
		return err
	}
	replaced, err := t.replaced(ctx)
	if err != nil {
		return err
	}
	have := t.held
	known := have != nil && !replaced
	if t.held = nil; !known {
		found, problem, err := t.compare(ctx, want)
		if err != nil || problem == "" && !replaced {
			return err
		}
		have = found
	}
	w := t.writer()
	queries, err := featurelayout.WriteDifference(w, have, want, replaced)
	if err != nil || w.Len() == 0 {
		return err
	}
	if err := t.commitSure(ctx, &w.Batch); err != nil {
		return err
	}
	if err := t.confirm(ctx, queries); err != nil {
		return err
	}
	if known && len(have.Tables) == len(want.Tables) && len(want.Tables.Problems(have.Tables)) == 0 {
		return nil // only elements have changed, and the kernel was asked for these
	}
	_, problem, err := t.compare(ctx, want)
	if err == nil && problem != "" {
		err = fmt.Errorf("%w: %q", errNotKept, problem)
	}
	return err
}

// compare reads the tables, and returns the first difference from the wanted ones, "" if there is none.
func (t *Table) compare(ctx context.Context,
	want *featurelayout.Declaration) (found *featurelayout.Declaration, problem string, err error) {
	dynamic := func(set string) bool {
		return slices.ContainsFunc(t.families, func(f nfnetlink.Family) bool {
			_, has := want.Elements[ruleset.NameIn{Family: f, Name: set}]
			return has
		})
	}
	at, err := t.read(ctx, dynamic, func(r ruleset.Ruleset) bool {
		found, problem = want.Find(r)
		return problem == ""
	})
	if err == nil && problem == "" {
		t.verifiedAt = at
	}
	return found, problem, err
}

// Check returns an error if another program changed the tables; the next Apply restores them. It reads nothing if no program has changed
// any rules since the last check, or during the pause after a check (see restAfter).
func (t *Table) Check(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.held == nil {
		return nil
	}
	now, err := t.now(ctx)
	if err != nil {
		return t.failed(err)
	}
	if t.verifiedAt.undisturbed(now) || time.Now().Before(t.rest) {
		return nil
	}
	found, problem, err := t.compare(ctx, t.held)
	if err != nil {
		return t.failed(err)
	}
	t.rest = time.Now().Add(restAfter(found.Count()))
	if problem == "" {
		if problem, err = t.checkIdentity(ctx); err != nil {
			t.verifiedAt = moment{}
			return t.failed(err)
		}
	}
	if problem != "" {
		t.held = nil
		return fmt.Errorf("another program changed tables %s: %s", t.opts.Table, problem)
	}
	return nil
}

// checkIdentity returns what is wrong with tables whose content is right: they are copies, or not attached to their devices.
func (t *Table) checkIdentity(ctx context.Context) (problem string, err error) {
	if replaced, err := t.replaced(ctx); err != nil || replaced {
		return "they were replaced by a copy", err
	}
	if len(t.devices.list) == 0 {
		return "", nil
	}
	problems, err := t.devices.hooks.check(ctx)
	return strings.Join(problems, ", "), err
}
