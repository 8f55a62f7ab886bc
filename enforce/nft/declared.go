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
	current *featurelayout.Declaration  // what the kernel contains; nil if it is not known
	handles map[nfnetlink.Family]string // of the tables after the last Apply, see replaced
	rest    time.Time                   // until then Check does not read the tables
	// These two are like verifiedAt and rest, for the elements of gradual sets.
	gradualVerifiedAt moment
	gradualRest       time.Time
}

// Limits for gradual sets: an urgent change by anybody else waits for one transaction, and one of the same tables for one call of Apply.
const (
	gradualElements = 1000 // in a transaction
	gradualSteps    = 20   // transactions in a call
)

// Apply makes the kernel contain these tables and no others of this name. It returns nil after it has read back what it changed. If gradual
// sets need further calls, the error is a *table.UnfinishedError.
func (t *Table) Apply(ctx context.Context, tables ...table.Table) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	want, err := featurelayout.Declare(tables)
	if err = cmp.Or(t.invalid, err); err != nil {
		return err
	}
	for step, done := 0, false; step < gradualSteps && !done && err == nil; step++ {
		err = t.retryOnce(ctx, func() (err error) {
			if t.current, done, err = t.bring(ctx, want); err != nil {
				return err
			}
			t.handles, err = t.readHandles(ctx, slices.Collect(maps.Keys(want.Tables)))
			return err
		})
	}
	if err == nil {
		err = t.hook(ctx, tables)
	}
	if err != nil {
		t.current = nil
		return fmt.Errorf("change tables %s: %w", t.opts.Table, err)
	}
	if sets := want.Unfinished(t.current); len(sets) > 0 {
		return &table.UnfinishedError{Sets: sets}
	}
	return nil
}

// bring changes the kernel toward what is wanted in one transaction, and reads that back. It returns what the kernel contains then, and
// whether that is all.
func (t *Table) bring(ctx context.Context, want *featurelayout.Declaration) (current *featurelayout.Declaration, done bool, err error) {
	if _, err := t.connected(); err != nil {
		return nil, false, err
	}
	replaced, err := t.replaced(ctx)
	if err != nil {
		return nil, false, err
	}
	have := t.current
	known := have != nil && !replaced
	if !known {
		found, problem, err := t.compare(ctx, want, true)
		if err != nil {
			return nil, false, err
		}
		if problem == "" && !replaced {
			return want, true, nil
		}
		have = found
	}
	next, done := want.Step(have, replaced, gradualElements)
	wrote, err := t.write(ctx, have, next, replaced)
	if err != nil {
		return nil, false, err
	}
	onlyElements := known && len(have.Tables) == len(next.Tables) && len(next.Tables.Problems(have.Tables)) == 0
	if !wrote || onlyElements { // the kernel was asked for the changed elements
		return next, done, nil
	}
	_, problem, err := t.compare(ctx, next, false)
	if err == nil && problem != "" {
		err = fmt.Errorf("%w: %q", errNotKept, problem)
	}
	if err != nil {
		return nil, false, err
	}
	return next, done, nil
}

// write commits the difference between two declarations, and asks the kernel for the elements that it has changed.
func (t *Table) write(ctx context.Context, have, want *featurelayout.Declaration, anew bool) (wrote bool, err error) {
	w := t.writer()
	queries, err := featurelayout.WriteDifference(w, have, want, anew)
	if err != nil || w.Len() == 0 {
		return false, err
	}
	if err := t.commitSure(ctx, &w.Batch); err != nil {
		return false, err
	}
	return true, t.confirm(ctx, queries)
}

// compare reads the tables, and returns the first difference from the wanted ones, "" if there is none. It reads the elements of gradual
// sets only with withGradual, because that can take seconds.
func (t *Table) compare(ctx context.Context, want *featurelayout.Declaration,
	withGradual bool) (found *featurelayout.Declaration, problem string, err error) {
	declared := func(set string) bool {
		return (withGradual || !want.IsGradual(set)) && slices.ContainsFunc(t.families, func(f nfnetlink.Family) bool {
			_, has := want.Elements[ruleset.NameIn{Family: f, Name: set}]
			return has
		})
	}
	at, err := t.read(ctx, declared, func(r ruleset.Ruleset) bool {
		found, problem = want.Find(r, withGradual)
		return problem == ""
	})
	if err != nil {
		return nil, "", err
	}
	if gradual, _ := want.Count(); withGradual || gradual == 0 {
		t.gradualVerifiedAt = at // also after a problem, because its repair asks for each element that it changes
	}
	if problem == "" {
		t.verifiedAt = at
	}
	return found, problem, nil
}

// Check returns an error if another program changed the tables; the next Apply restores them. It reads nothing if no program has changed
// any rules since the last check, or during the pause after a check (see restAfter).
func (t *Table) Check(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil {
		return nil
	}
	now, err := t.now(ctx)
	if err != nil {
		return t.failed(err)
	}
	withGradual := !t.gradualVerifiedAt.undisturbed(now) && !time.Now().Before(t.gradualRest)
	if t.verifiedAt.undisturbed(now) && !withGradual || time.Now().Before(t.rest) {
		return nil
	}
	found, problem, err := t.compare(ctx, t.current, withGradual)
	if err != nil {
		return t.failed(err)
	}
	_, others := found.Count()
	t.rest = time.Now().Add(restAfter(others))
	if withGradual {
		gradual, _ := t.current.Count()
		t.gradualRest = time.Now().Add(restAfter(gradual))
	}
	if problem == "" {
		if problem, err = t.checkIdentity(ctx); err != nil {
			t.verifiedAt = moment{}
			return t.failed(err)
		}
	}
	if problem != "" {
		t.current = nil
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
