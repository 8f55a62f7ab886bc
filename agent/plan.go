package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

// The parts of the agent start stage by stage, and end in the reverse order. All parts are created before the first stage starts. During
// that time, the agent reads the state from the disk and the rules from the kernel, in parallel.
const (
	stageBoot    = iota // saves the kernel's rules on the disk, for the next boot of the machine
	stageKernel         // keeps the kernel equal to the state
	stageCluster        // takes part in raft and receives new log entries
	stageFleet          // needs the fleet
	stageAPI
	stageLock // is stopped first, before the API closes its socket
	stages
)

// plan has the parts that the agent runs, by stage. Each part is added where it is created.
type plan struct {
	parts   [stages][]part
	look    look        // finds out whether the most important parts work
	closers []io.Closer // closed after all parts have ended
	undo    []func()    // free the resources of parts that never ran; a part that has run does so itself
}

// part is a function that runs as long as the agent, with its name for errors and logs.
type part struct {
	name string
	run  func(context.Context) error
}

func (p *plan) add(stage int, name string, run func(context.Context) error) {
	p.parts[stage] = append(p.parts[stage], part{name, run})
}

// discard frees everything, newest first. It is called instead of run if a part could not be created.
func (p *plan) discard() {
	for _, f := range slices.Backward(p.undo) {
		f()
	}
	p.close()
}

func (p *plan) closeLater(c ...io.Closer) { p.closers = append(p.closers, c...) }

func (p *plan) close() { closeAll(p.closers) }

// run starts the stages in order, and waits until ctx ends or any part returns. Then it stops the stages in reverse order, each completely
// before the next.
func (p *plan) run(ctx context.Context, cancel context.CancelCauseFunc) error {
	failed := make(chan error, 1)
	var stops []func()
	for _, stage := range p.parts {
		sctx, stop := context.WithCancel(context.WithoutCancel(ctx))
		var wg sync.WaitGroup
		for _, p := range stage {
			wg.Go(func() {
				err := p.run(sctx)
				if sctx.Err() == nil {
					if err == nil {
						err = errors.New("ended unexpectedly")
					}
					select {
					case failed <- fmt.Errorf("%s: %w", p.name, err):
					default:
					}
				}
			})
		}
		stops = append(stops, func() { stop(); wg.Wait() })
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
		cancel(err)
	}
	for _, stop := range slices.Backward(stops) {
		stop()
	}
	return err
}
