package nft

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/featurelayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// ruleCost is the CPU time of reading a rule, as a multiple of that for an element.
const ruleCost = 3

// maxOverlaps is how often our own changes may spoil an inspection before the tables are compared under the lock. Otherwise steady changes
// could hide another program's for ever.
const maxOverlaps = 2

// inspection compares the kernel's tables with a declaration. It has its own goroutine and connection, so that no change waits for it.
type inspection struct {
	at            moment // before it began
	withGradual   bool
	gradualWrites uint64 // of the table when it began
	cancel        context.CancelFunc
	done          chan struct{} // closed when the following fields are set

	problem, gradualProblem string
	overlapped              bool // the tables were written while all but the gradual sets were read
	err                     error
}

// Check returns an error if another program changed the tables; the next Apply restores them. It reads nothing if no program has changed
// any rules since the last check, or during the pause after a check (see restAfter). Large tables are read in the background, and a later
// call has the result.
func (t *Table) Check(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil {
		t.stopInspection()
		return nil
	}
	problem, err := t.check(ctx)
	if err != nil {
		return t.failed(err)
	}
	if problem != "" {
		t.current = nil
		return fmt.Errorf("another program changed tables %s: %s", t.opts.Table, problem)
	}
	return nil
}

func (t *Table) check(ctx context.Context) (problem string, err error) {
	now, err := t.now(ctx)
	if err != nil {
		return "", err
	}
	withGradual := !t.gradualVerifiedAt.undisturbed(now) && !time.Now().Before(t.gradualRest)
	disturbed := !t.verifiedAt.undisturbed(now)
	if t.inspection == nil && (disturbed || withGradual) && !time.Now().Before(t.rest) {
		t.startInspection(ctx, now, withGradual)
	}
	if t.inspection != nil {
		select {
		case <-t.inspection.done:
			return t.concludeInspection(ctx)
		default:
		}
	}
	if !disturbed {
		return "", nil
	}
	handles, err := t.readHandles(ctx, slices.Collect(maps.Keys(t.handles))) // a flush must not wait for an inspection, or for the pause
	if err == nil && !maps.Equal(handles, t.handles) {
		problem = "they were deleted, or replaced by a copy"
	}
	return problem, err
}

// startInspection starts an inspection, and waits for it unless that takes long.
func (t *Table) startInspection(ctx context.Context, now moment, withGradual bool) {
	background, cancel := context.WithCancel(context.WithoutCancel(ctx))
	i := &inspection{at: now, withGradual: withGradual, gradualWrites: t.gradualWrites, cancel: cancel, done: make(chan struct{})}
	t.inspection = i
	go t.inspect(background, i, t.current, t.opts, t.writes.Load())
	if gradual, _ := t.current.Count(); isLarge(t.current) || withGradual && gradual > smallTable {
		return
	}
	select {
	case <-i.done:
	case <-ctx.Done():
	}
}

// inspect runs an inspection without the lock. writes is the value of t.writes when the kernel had the declaration.
func (t *Table) inspect(ctx context.Context, i *inspection, want *featurelayout.Declaration, o Options, writes uint64) {
	defer close(i.done)
	defer i.cancel()
	own := connection{opts: o}
	wire, err := own.connected()
	if i.err = err; err != nil {
		return
	}
	defer func() { _ = own.hangUp() }() // nothing is pending on it
	_, i.problem, i.err = t.find(ctx, wire, want, false)
	i.overlapped = t.writes.Load() != writes
	if i.err != nil || !i.withGradual || i.problem != "" && !i.overlapped {
		return
	}
	i.gradualProblem, i.err = want.GradualProblem(func(set ruleset.NameIn, each func(nfnetlink.Element)) error {
		if err := wire.Elements(ctx, set.Family, o.Table, set.Name, each); !errors.Is(err, unix.ENOENT) {
			return err
		}
		return nil
	})
}

// concludeInspection returns what the finished inspection has found. A difference that our own transactions can have caused is no problem,
// but that part is inspected again.
func (t *Table) concludeInspection(ctx context.Context) (problem string, err error) {
	i := t.inspection
	t.inspection = nil
	gradual, others := t.current.Count()
	switch {
	case i.err != nil && i.overlapped: // such as a set that we have deleted
		return "", nil
	case i.err != nil:
		return "", i.err
	case i.problem != "" && !i.overlapped:
		return i.problem, nil
	case i.gradualProblem != "" && i.gradualWrites == t.gradualWrites:
		return i.gradualProblem, nil
	}
	if t.overlaps++; i.problem == "" {
		t.overlaps = 0
	}
	if t.overlaps > maxOverlaps {
		t.overlaps = 0
		if _, problem, err = t.compare(ctx, t.current, false); problem != "" || err != nil {
			return problem, err
		}
	}
	if isLarge(t.current) {
		others += ruleCost * t.current.Rules()
	}
	t.rest = time.Now().Add(restAfter(others))
	if i.problem == "" {
		t.verifiedAt = i.at
	}
	if i.withGradual {
		t.gradualRest = time.Now().Add(restAfter(gradual))
	}
	if i.withGradual && i.gradualProblem == "" || gradual == 0 {
		t.gradualVerifiedAt = i.at
	}
	if problem, err = t.checkIdentity(ctx); err != nil {
		t.verifiedAt = moment{}
	}
	return problem, err
}

// stopInspection ends the inspection, if there is one, and discards its result.
func (t *Table) stopInspection() {
	if i := t.inspection; i != nil {
		i.cancel()
		<-i.done
		t.inspection = nil
	}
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
