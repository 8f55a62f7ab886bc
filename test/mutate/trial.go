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

// tryAll tries the living mutants that the test reaches. It tries one at a time, because two mutants can hide each other.
func (t trial) tryAll(ctx context.Context) error {
	name := t.String()
	for _, m := range alive(t.original.reached) {
		r, err := t.run(ctx, m)
		if err == nil && !r.passed {
			err = t.confirm(ctx, m)
		}
		if err != nil {
			return err
		}
		m.reachedBy.CompareAndSwap(nil, &name)
	}
	return nil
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
