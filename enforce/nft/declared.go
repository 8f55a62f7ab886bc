package nft

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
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

	inspection    *inspection   // the one that Check has started, until it has taken the result
	writes        atomic.Uint64 // grows before and after each transaction
	overlaps      int           // inspections in a row that have found a difference while we wrote
	gradualWrites uint64        // the number of transactions that have changed gradual sets
}

// stagedRules is how many rules of new chains a transaction has, so that an urgent change waits only some milliseconds for it.
const stagedRules = 300

// smallTable is the number of rules and elements that can be read in a few hundredths of a second.
const smallTable = 3000

// isLarge reports whether tables take long to read, even without their gradual sets.
func isLarge(d *featurelayout.Declaration) bool {
	_, elements := d.Count()
	return elements+d.Rules() > smallTable
}

// Limits for gradual sets: an urgent change by anybody else waits for one transaction, and one of the same tables for one call of Apply.
const (
	gradualElements = 1000 // in a transaction
	gradualSteps    = 20   // transactions in a call
)

// Apply makes the kernel contain these tables and no others of this name. It returns nil after it has read back what it changed. If gradual
// sets need further calls, the error is a *table.UnfinishedError. The caller must not change the tables afterwards.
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
		t.stopInspection() // or it could report what is repaired now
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
	if len(next.Unfinished(have)) > 0 || !next.HasGradualSetsOf(have) {
		t.gradualWrites++
	}
	from, to, err := featurelayout.Narrow(have, next, replaced)
	if err != nil {
		return nil, false, err
	}
	wrote, err := t.write(ctx, from, to, replaced)
	if err != nil {
		return nil, false, err
	}
	onlyElements := known && len(from.Tables) == len(to.Tables) && len(to.Tables.Problems(from.Tables)) == 0
	if !wrote || onlyElements { // the kernel was asked for the changed elements
		return next, done, nil
	}
	var problem string
	if known && chainsIn(to) <= fewChains && (isLarge(next) || featurelayout.SameSets(from, to)) {
		problem, err = t.compareChains(ctx, from.Tables, to.Tables)
	} else {
		_, problem, err = t.compare(ctx, next, false)
	}
	if err == nil && problem != "" {
		err = fmt.Errorf("%w: %q", errNotKept, problem)
	}
	if err != nil {
		return nil, false, err
	}
	return next, done, nil
}

// fewChains is the number of chains up to which it is quicker to ask for each, although the kernel searches all chains for it.
const fewChains = 200

func chainsIn(d *featurelayout.Declaration) (n int) {
	for _, t := range d.Tables {
		n += len(t.Chains)
	}
	return n
}

// compareChains reads back the chains whose rules differ between two rulesets, and returns the first that is not as wanted.
func (t *Table) compareChains(ctx context.Context, before, want ruleset.Ruleset) (problem string, err error) {
	for f, in := range want {
		for name, chain := range in.Chains {
			if old := before.Of(f).Chains[name]; old != nil && old.SameRules(chain) {
				continue
			}
			found, err := t.wire.ReadChain(ctx, f, t.opts.Table, name)
			if err != nil {
				return "", err
			}
			if !found.SameRules(chain) {
				return fmt.Sprintf("chain %s %s has other rules", f, name), nil
			}
		}
	}
	return "", nil
}

// write commits the difference between two declarations, and asks the kernel for the elements that it has changed.
func (t *Table) write(ctx context.Context, have, want *featurelayout.Declaration, anew bool) (wrote bool, err error) {
	w := t.writer()
	commit := func() error {
		if w.Len() == 0 {
			return nil
		}
		wrote = true
		t.writes.Add(1)
		defer t.writes.Add(1)
		defer w.Reset()
		return t.commitSure(ctx, &w.Batch)
	}
	if !anew {
		if have, err = featurelayout.Stage(w, have, want, stagedRules, commit); err != nil {
			return false, err
		}
	}
	queries, err := featurelayout.WriteDifference(w, have, want, anew)
	if err == nil {
		err = commit()
	}
	if err != nil || !wrote {
		return false, err
	}
	return true, t.confirm(ctx, queries)
}

// compare reads the tables, and returns the first difference from the wanted ones, "" if there is none. It reads the elements of gradual
// sets only with withGradual, because that can take seconds.
func (t *Table) compare(ctx context.Context, want *featurelayout.Declaration,
	withGradual bool) (found *featurelayout.Declaration, problem string, err error) {
	at, err := t.now(ctx)
	if err != nil {
		return nil, "", err
	}
	if found, problem, err = t.find(ctx, t.wire, want, withGradual); err != nil {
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

// find does the reading for compare. It needs no lock.
func (t *Table) find(ctx context.Context, wire *ruleset.Conn, want *featurelayout.Declaration,
	withGradual bool) (found *featurelayout.Declaration, problem string, err error) {
	if want, err = want.Whole(); err != nil {
		return nil, "", err
	}
	declared := func(set string) bool {
		return (withGradual || !want.IsGradual(set)) && slices.ContainsFunc(t.families, func(f nfnetlink.Family) bool {
			_, has := want.Elements[ruleset.NameIn{Family: f, Name: set}]
			return has
		})
	}
	err = wire.Read(ctx, t.families, t.opts.Table, declared, func(r ruleset.Ruleset) bool {
		found, problem = want.Find(r, withGradual)
		return problem == ""
	})
	return found, problem, err
}
