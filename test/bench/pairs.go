package main

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// pairs compares the latency of single blocks with that of an earlier release. The speed of the test machine varies more from second to
// second than two releases differ. So both fleets run at the same time, and get a few blocks each in turn.
func (b *bench) pairs(ctx context.Context) error {
	if b.earlier == "" {
		b.say("no comparison with an earlier release: that needs -earlier")
		return nil
	}
	if err := b.compareLatency(ctx, "", nil); err != nil {
		return err
	}
	return b.compareLatency(ctx, "with 1,000,000 prefixes: ", manyPrefixes(listEntries))
}

// compareLatency reports how long a block takes in this build, relative to the earlier build. Both fleets also block the prefixes in list.
// label is put before the name of each figure.
//
// With a large list, the fleet that starts first is about 5 % slower, whichever build it runs. So each round measures both orders, and
// takes the geometric mean of the two ratios.
func (b *bench) compareLatency(ctx context.Context, label string, list []netip.Prefix) error {
	const rounds = 3
	var kernel, answer []float64
	for range rounds {
		ours, earlier, err := b.takeTurns(ctx, b.binary, b.earlier, list)
		if err != nil {
			return err
		}
		earlierFirst, oursSecond, err := b.takeTurns(ctx, b.earlier, b.binary, list)
		if err != nil {
			return err
		}
		kernel = append(kernel, math.Sqrt(ratioOfMedians(ours.kernel, earlier.kernel)*ratioOfMedians(oursSecond.kernel, earlierFirst.kernel)))
		answer = append(answer, math.Sqrt(ratioOfMedians(ours.answer, earlier.answer)*ratioOfMedians(oursSecond.answer, earlierFirst.answer)))
	}
	b.report(label+"request -> in all kernels, of the earlier release's, median of 3 rounds", median(kernel), "x", "<= 1")
	b.report("the same, lowest", slices.Min(kernel), "x", "")
	b.report("the same, highest", slices.Max(kernel), "x", "")
	b.report(label+"request -> answer with all receipts, of the earlier release's, median", median(answer), "x", "<= 1")
	return nil
}

func ratioOfMedians(a, b []time.Duration) float64 {
	return float64(quantile(a, 0.5)) / float64(quantile(b, 0.5))
}

// latencies has what oneByOne returns.
type latencies struct{ kernel, answer []time.Duration }

// takeTurns starts one fleet with each binary. If list has prefixes, it blocks them in both fleets. Then it adds blocks to the two fleets
// in turn, and returns how long each block took.
func (b *bench) takeTurns(ctx context.Context, firstBinary, secondBinary string, list []netip.Prefix) (first, second latencies, err error) {
	const turns, blocks = 60, 9
	sides := [2]*bench{{options: b.options}, {options: b.options}}
	sides[0].binary, sides[1].binary = firstBinary, secondBinary
	for i, prefix := range []string{"palpair1", "palpair2"} {
		defer func() { err = errors.Join(err, sides[i].down(ctx)) }()
		if err := sides[i].upOf(ctx, fleet.Options{Nodes: 3, Prefix: prefix, GuestsPerNode: -1}); err != nil {
			return first, second, err
		}
		if len(list) == 0 {
			continue
		}
		if _, err := sides[i].blockedList(ctx); err != nil {
			return first, second, err
		}
		if _, _, err := sides[i].loadList(ctx, list); err != nil {
			return first, second, err
		}
	}
	var took [2]latencies
	for turn := range 2 * turns {
		i := turn % 2
		kernel, answer, err := sides[i].oneByOne(ctx, blocks)
		if err != nil {
			return first, second, err
		}
		took[i].kernel, took[i].answer = append(took[i].kernel, kernel...), append(took[i].answer, answer...)
	}
	return took[0], took[1], nil
}
