package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// restartedNode is the index of the node whose restarts the part scale measures.
const restartedNode = 2

// scale measures the latency of blocks, the memory of agents and their restarts in a fleet with many VMs and blocks.
func (b *bench) scale(ctx context.Context) error {
	if b.blocks == 0 {
		return nil
	}
	// This part needs a new fleet, so that there are exactly as many blocks as the figures say.
	if err := errors.Join(b.down(ctx), b.up(ctx)); err != nil {
		return err
	}
	if err := b.declareVMs(ctx, b.vms); err != nil {
		return err
	}
	few, _, err := b.oneByOne(ctx, 300)
	if err != nil {
		return err
	}
	b.say("loading %d blocks", b.blocks)
	begin := time.Now()
	if _, err := b.write(ctx, func(n int) bool { return n < b.blocks }); err != nil {
		return err
	}
	b.duration(fmt.Sprintf("load of %d blocks by 64 writers", b.blocks), time.Since(begin), "")
	if err := b.renameUntilSnapshot(ctx, b.fleet.Nodes()[restartedNode]); err != nil {
		return err
	}
	// After the load, the agents may check all their elements, which takes as long as hundreds of blocks. That must not decide the median.
	many, _, err := b.oneByOne(ctx, 5000)
	if err != nil {
		return err
	}
	b.duration("one more block with 0 to 300 in force, median", quantile(few, 0.5), "")
	b.duration(fmt.Sprintf("one more block with %d in force, median", b.next.Load()), quantile(many, 0.5), "")
	b.report("one more block, ratio", float64(quantile(many, 0.5))/float64(quantile(few, 0.5)), "x", "<= 1.5")
	_, memory, err := b.agents()
	if err != nil {
		return err
	}
	b.report("resident memory of the largest agent", slices.Max(memory)/(1<<20), "MiB", "")
	return b.restarts(ctx)
}

// renameUntilSnapshot renames VMs until the node starts a Raft snapshot. This makes restart times comparable between runs: a restart
// replays the log since the last snapshot, which otherwise has anywhere from 0 to 16,384 entries. A rename grows the log but not the state.
func (b *bench) renameUntilSnapshot(ctx context.Context, node fleet.Node) error {
	b.say("renaming VMs until %s takes a snapshot", node.Name)
	snapshots := filepath.Join(node.Dir, "data", "raft", "snapshots")
	earlier, err := os.ReadDir(snapshots)
	if err != nil {
		return err
	}
	isNew := func(entry os.DirEntry) bool {
		return !slices.ContainsFunc(earlier, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), entry.Name()) }) // also NAME.tmp
	}
	const step, most = 256, 100_000
	for done := 0; done < most; done += step {
		err := inParallel(step, func(i int) error {
			vm := vmRequest(i)
			vm.Name += "-" + strconv.Itoa(done)
			_, err := b.clients[i%len(b.clients)].PutVM(ctx, vmID(i), vm, client.Write{})
			return err
		})
		present, readErr := os.ReadDir(snapshots)
		if err := errors.Join(err, readErr); err != nil || slices.ContainsFunc(present, isNew) {
			return err
		}
	}
	return fmt.Errorf("%s has taken no snapshot after %d changes", node.Name, most)
}

func vmID(n int) string { return fmt.Sprintf("vm-%d", n) }

// vmRequest returns the VM with the number n. Its address is unique for numbers below 2^24.
func vmRequest(n int) client.VMRequest {
	return client.VMRequest{
		Name: fmt.Sprintf("customer-%d", n), Owner: fmt.Sprintf("acct-%d", n/3),
		Addresses: []string{fmt.Sprintf("10.%d.%d.%d", n>>16&255, n>>8&255, n&255)},
	}
}

func (b *bench) declareVMs(ctx context.Context, n int) error {
	b.say("declaring %d VMs", n)
	return inParallel(n, func(i int) error {
		_, err := b.clients[i%len(b.clients)].PutVM(ctx, vmID(i), vmRequest(i), client.Write{})
		return err
	})
}

// restarts measures how long an agent needs from its start until its kernel is known to have all blocks of the replicated state: after the
// agent was killed, when the kernel still has its rules, and after a reboot, when it has none. The log has about 5,000 entries that are
// newer than the last snapshot.
func (b *bench) restarts(ctx context.Context) error {
	const rounds = 3
	var kept, empty []time.Duration
	for i := range rounds {
		b.say("killing an agent and starting it again, round %d of %d", i+1, rounds)
		for _, how := range []struct {
			took  *[]time.Duration
			flush bool
		}{{&kept, false}, {&empty, true}} {
			took, err := b.restart(ctx, b.fleet.Nodes()[restartedNode].Name, how.flush)
			if err != nil {
				return err
			}
			*how.took = append(*how.took, took)
		}
	}
	b.duration("restart -> fully enforced, rules in the kernel, median", median(kept), "< 2 s")
	b.duration("restart -> fully enforced, empty kernel (reboot), median", median(empty), "< 3 s")
	b.duration("the slowest of them", slices.Max(slices.Concat(kept, empty)), "")
	return nil
}

func (b *bench) restart(ctx context.Context, node string, flush bool) (time.Duration, error) {
	if err := b.fleet.KillAgent(ctx, node, syscall.SIGKILL); err != nil {
		return 0, err
	}
	if flush {
		if _, err := b.fleet.Exec(ctx, node, "nft", "flush", "ruleset"); err != nil {
			return 0, err
		}
	}
	begin := time.Now()
	if err := b.fleet.StartAgent(ctx, node); err != nil {
		return 0, err
	}
	err := b.fleet.AwaitReady(ctx)
	return time.Since(begin), err
}
