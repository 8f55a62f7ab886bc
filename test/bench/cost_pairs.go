package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// costPairs compares what a packet costs with everything on, in this build and in an earlier one.
func (b *bench) costPairs(ctx context.Context) error {
	if b.earlier == "" {
		b.say("no comparison with an earlier release: that needs -earlier")
		return nil
	}
	return b.costAfter(ctx, (*costs).addBlocks, (*costs).closeMail, (*costs).addQuotas, (*costs).besideEarlier)
}

func (c *costs) besideEarlier(ctx context.Context) error {
	earlier := costs{bench: &bench{options: c.options}, ipset: c.ipset}
	earlier.binary = c.earlier
	if err := c.startNode(ctx, earlier.bench, "palcoste"); err != nil {
		return err
	}
	earlier.ours = c.nodes[len(c.nodes)-1]
	if err := earlier.run(ctx, (*costs).avoidIncidents, (*costs).addBlocks, (*costs).closeMail, (*costs).addQuotas); err != nil {
		return err
	}
	for _, path := range costPaths() {
		var before, saved []float64
		for range 3 {
			was, _, err := c.meanOfWays(ctx, path, earlier.ours)
			is, _, failed := c.meanOfWays(ctx, path, c.ours)
			if err := errors.Join(err, failed); err != nil {
				return fmt.Errorf("%s: %w", path.name, err)
			}
			before, saved = append(before, was), append(saved, was-is)
		}
		c.report("everything on in the earlier build, "+path.name, median(before), "x", "")
		c.report(fmt.Sprintf("saved by this build (3 rounds: %.3f to %.3f)", slices.Min(saved), slices.Max(saved)), median(saved), "x", ">= 0")
	}
	return earlier.checkNoIncident(ctx)
}
