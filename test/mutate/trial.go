package main

import (
	"context"
	"errors"
	"slices"
	"time"
)

var errUnreliable = errors.New("fails without mutants")

// A trial finds out which mutants one test catches.
type trial struct {
	program  program
	test     string
	original result // of the run without mutants
	printf   func(format string, args ...any)
}

func (t trial) String() string { return "./" + t.program.pkg.folder() + " " + t.test }

func (t trial) run(ctx context.Context, active ...*mutant) (result, error) {
	return t.program.run(ctx, t.test, active, 10*time.Second+5*t.original.took)
}

// tryAll tries the living mutants that the test reaches. Most of them pass most tests, so they are tried in batches. Mutants of the same
// file could hide each other, and never share a batch.
func (t trial) tryAll(ctx context.Context) error {
	var batches [][]*mutant
	inFile := map[string]int{}
	for _, m := range alive(t.original.reached) {
		i := inFile[m.file]
		inFile[m.file]++
		if i == len(batches) {
			batches = append(batches, nil)
		}
		batches[i] = append(batches[i], m)
	}
	if err := t.tryEach(ctx, batches...); err != nil {
		return err
	}
	name := t.String()
	for _, m := range t.original.reached {
		m.reachedBy.CompareAndSwap(nil, &name)
	}
	return nil
}

func (t trial) tryEach(ctx context.Context, batches ...[]*mutant) error {
	for _, batch := range batches {
		if err := t.try(ctx, alive(batch)); err != nil {
			return err
		}
	}
	return nil
}

func (t trial) try(ctx context.Context, batch []*mutant) error {
	if len(batch) == 0 {
		return nil
	}
	r, err := t.run(ctx, batch...)
	switch {
	case err != nil:
		return err
	case r.passed: // one mutant may have led the test past another
		bypassed := slices.DeleteFunc(slices.Clone(batch), func(m *mutant) bool { return slices.Contains(r.reached, m) })
		if len(bypassed) == len(batch) {
			return nil
		}
		return t.try(ctx, bypassed)
	case len(batch) > 1:
		return t.tryEach(ctx, batch[:len(batch)/2], batch[len(batch)/2:])
	default:
		return t.confirm(ctx, batch[0])
	}
}

// confirm guards against flaky tests and a busy machine: the test must pass without the mutant, and then fail again with it.
func (t trial) confirm(ctx context.Context, m *mutant) error {
	without, err := t.run(ctx)
	if err != nil {
		return err
	}
	if !without.passed {
		return errUnreliable
	}
	with, err := t.run(ctx, m)
	if err != nil || with.passed {
		return err
	}
	if slices.Contains(with.reached, m) && !m.caught.Swap(true) {
		t.printf("caught by %s: %s without %s", t, m, m.operand)
	}
	return nil
}
