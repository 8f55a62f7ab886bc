package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// bulk sends a bulk request with n lines, and returns an error if one of them was refused.
func (b *bench) bulk(ctx context.Context, lines []byte, n int) error {
	results, err := b.clients[0].BulkBlocks(ctx, lines, client.Bulk{})
	if err == nil && len(results) > 0 && results[0].Problem != nil && results[0].Problem.Code == wire.CodeTooMany {
		// Only then, because the last release does not know force, and counts each block alone.
		results, err = b.clients[0].BulkBlocks(ctx, lines, client.Bulk{Force: true})
	}
	if err != nil {
		return err
	}
	for _, r := range results {
		if r.Problem != nil {
			return fmt.Errorf("line %d: %w", r.Line, r.Problem)
		}
	}
	if len(results) != n {
		return fmt.Errorf("%d results of %d lines", len(results), n)
	}
	return nil
}

// inBulk measures 10,000 blocks in one call, each time on an empty fleet, and then a call of the largest possible size.
func (b *bench) inBulk(ctx context.Context) error {
	const blocks, rounds, largest = 10_000, 3, 100_000
	var took []time.Duration
	for range rounds {
		if err := errors.Join(b.down(ctx), b.up(ctx)); err != nil {
			return err
		}
		span, err := b.blockAddresses(ctx, blocks)
		if err != nil {
			return err
		}
		took = append(took, span)
	}
	b.duration("10,000 blocks in one bulk call, committed on three nodes, median of 3", quantile(took, 0.5), "< 1 s")
	if err := errors.Join(b.down(ctx), b.up(ctx)); err != nil {
		return err
	}
	if err := b.largestBulk(ctx, largest); err != nil {
		return err
	}
	// The three agents share the cores of this machine. In a real fleet, the leader has its own.
	if err := errors.Join(b.down(ctx), b.upWith(ctx, 1, "palbench")); err != nil {
		return err
	}
	alone, err := b.blockAddresses(ctx, largest)
	if err != nil {
		return err
	}
	b.duration("100,000 blocks in one bulk call to a fleet of one node", alone, "")
	return errors.Join(b.down(ctx), b.up(ctx))
}

// largestBulk measures one call with n blocks, and its CPU time and memory on the first node, which gets the call and is the leader. Both
// are measured until all kernels have the blocks.
func (b *bench) largestBulk(ctx context.Context, n int) error {
	leader := b.fleet.Nodes()[0].Agent.PID
	cpu, memory, err := usage(leader)
	if err != nil {
		return err
	}
	took, err := b.blockAddresses(ctx, n)
	if err != nil {
		return err
	}
	_, behind, err := b.oneByOne(ctx, 1) // a kernel has this block only after all earlier ones
	if err != nil {
		return err
	}
	after, _, err := usage(leader)
	if err != nil {
		return err
	}
	peak, err := mostMemory(leader)
	if err != nil {
		return err
	}
	b.duration("100,000 blocks in one bulk call", took, "")
	b.duration("the same: until all kernels have them", took+behind[0], "")
	b.duration("the same: CPU time of the leader", after-cpu, "")
	b.report("the same: memory of the leader grows by at most", float64(peak-memory)/(1<<20), "MiB", "")
	return nil
}

// blockAddresses blocks n new addresses in one call to the first node, and returns how long that takes.
func (b *bench) blockAddresses(ctx context.Context, n int) (time.Duration, error) {
	var lines bytes.Buffer
	enc := json.NewEncoder(&lines)
	for range n {
		if err := enc.Encode(client.BlockRequest{Target: b.target(), Reason: "attack"}); err != nil {
			return 0, err
		}
	}
	begin := time.Now()
	err := b.bulk(ctx, lines.Bytes(), n)
	return time.Since(begin), err
}
