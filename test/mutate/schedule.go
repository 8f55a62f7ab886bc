package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"
)

// A session tries one sample of mutants on the tests of many packages.
type session struct {
	options
	mutants      []*mutant
	dir, overlay string

	mu       sync.Mutex // for progress
	progress io.Writer
}

// testMutants marks the mutants that a quick test catches.
func testMutants(ctx context.Context, o options, mutants []*mutant, progress io.Writer) error {
	packages, err := testedPackages(ctx, o.in, mutants)
	if err != nil || len(packages) == 0 {
		return err
	}
	for id, m := range mutants {
		m.id = id
	}
	s := &session{options: o, mutants: mutants, progress: progress}
	if s.dir, err = os.MkdirTemp("", "mutate"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir) //nolint:errcheck // only temporary files
	if s.overlay, err = writeOverlay(s.dir, packages[0].Module.Path, mutants); err != nil {
		return err
	}
	s.printf("compiling the mutants, for the tests of up to %d packages", len(packages))
	return s.testPackages(ctx, packages)
}

func (s *session) printf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(s.progress, format+"\n", args...)
}

func (s *session) testPackages(ctx context.Context, packages []*goPackage) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	queue := make(chan *goPackage, len(packages))
	for _, p := range packages {
		queue <- p
	}
	close(queue)
	var linking sync.Mutex // two go commands would both compile the packages that they share
	var workers sync.WaitGroup
	for range runtime.NumCPU() {
		workers.Go(func() {
			for p := range queue {
				if err := s.testPackage(ctx, p, &linking); err != nil {
					cancel(err)
					return
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

func (s *session) testPackage(ctx context.Context, pkg *goPackage, linking *sync.Mutex) error {
	if !slices.ContainsFunc(alive(s.mutants), func(m *mutant) bool { _, linked := pkg.distances[m.pkg]; return linked }) {
		return nil
	}
	dir, err := os.MkdirTemp(s.dir, "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // only temporary files
	p := program{pkg: pkg, dir: dir, mutants: s.mutants}
	linking.Lock()
	err = p.link(ctx, s.overlay)
	linking.Unlock()
	if err != nil {
		return err
	}
	begin := time.Now()
	trials, err := s.prepareTrials(ctx, p)
	if err != nil {
		return err
	}
	for _, t := range trials {
		if err := t.tryAll(ctx); errors.Is(err, errUnreliable) {
			s.printf("not used: %s %v", t, err)
		} else if err != nil {
			return err
		}
	}
	s.printf("./%s took %.0f s; mutants left: %d", pkg.folder(), time.Since(begin).Seconds(), len(alive(s.mutants)))
	return nil
}

// prepareTrials runs each test without mutants, to learn which ones it reaches. The quickest tests come first.
func (s *session) prepareTrials(ctx context.Context, p program) ([]trial, error) {
	tests, err := p.quickTests(ctx, s.run)
	if err != nil {
		return nil, err
	}
	var trials []trial
	for _, test := range tests {
		t := trial{program: p, test: test, printf: s.printf}
		if t.original, err = p.run(ctx, test, nil, 5*time.Minute); err != nil {
			return nil, err
		}
		if t.original.passed {
			trials = append(trials, t)
		} else {
			s.printf("not used: %s %v", t, errUnreliable)
		}
	}
	slices.SortStableFunc(trials, func(a, b trial) int { return cmp.Compare(a.original.took, b.original.took) })
	return trials, nil
}

func alive(mutants []*mutant) []*mutant {
	return slices.DeleteFunc(slices.Clone(mutants), func(m *mutant) bool { return m.caught.Load() })
}
