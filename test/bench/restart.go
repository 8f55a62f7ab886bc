package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"
)

// restartWithVMs measures for how long a restart keeps a node from taking blocks, before and after its VMs have started.
func (b *bench) restartWithVMs(ctx context.Context) (err error) {
	d := b.newDenseNode(1_000)
	defer func() { err = errors.Join(err, d.tearDown(ctx)) }()
	if err := d.setUp(ctx, "palrestart"); err != nil {
		return err
	}
	stopped, err := d.medianRestart(ctx, syscall.SIGTERM)
	if err != nil {
		return err
	}
	b.duration("restart -> next block in force, no VM runs", stopped, "")
	b.say("starting %d VMs", d.vmCount)
	if err := d.startVMs(ctx); err != nil {
		return err
	}
	for _, how := range []struct {
		name   string
		signal syscall.Signal
	}{{"restart", syscall.SIGTERM}, {"crash", syscall.SIGKILL}} {
		running, err := d.medianRestart(ctx, how.signal)
		if err != nil {
			return err
		}
		b.duration(fmt.Sprintf("%s -> next block in force, %d VMs run", how.name, d.vmCount), running, "")
		b.duration(how.name+": added by the running VMs", running-stopped, "<= 2 s for 1,000")
	}
	return nil
}

// medianRestart returns the time from the signal to the agent until its successor has put a new block in force.
func (d *denseNode) medianRestart(ctx context.Context, signal syscall.Signal) (time.Duration, error) {
	const rounds = 3
	node := d.fleet.Nodes()[0].Name
	var took []time.Duration
	for range rounds {
		begin := time.Now()
		if err := d.fleet.KillAgent(ctx, node, signal); err != nil {
			return 0, err
		}
		if err := errors.Join(d.fleet.StartAgent(ctx, node), d.fleet.AwaitAnswer(ctx, node)); err != nil {
			return 0, err
		}
		block, _, err := d.urgentChange(ctx, "")
		if err != nil {
			return 0, err
		}
		took = append(took, time.Since(begin))
		_, _, err = d.urgentChange(ctx, block)
		if err := errors.Join(err, d.awaitCounting(ctx)); err != nil {
			return 0, err
		}
	}
	return median(took), nil
}
