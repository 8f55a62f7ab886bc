package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// pairs compares the latency of single blocks with that of an earlier release. The speed of the test machine varies more from second to
// second than two releases differ. So both fleets run at the same time, and get a few blocks each in turn.
func (b *bench) pairs(ctx context.Context) error {
	const rounds = 5
	if b.earlier == "" {
		b.say("no comparison with an earlier release: that needs -earlier")
		return nil
	}
	var kernel, answer []float64
	for range rounds {
		ours, earlier, err := b.takeTurns(ctx)
		if err != nil {
			return err
		}
		kernel = append(kernel, float64(quantile(ours.kernel, 0.5))/float64(quantile(earlier.kernel, 0.5)))
		answer = append(answer, float64(quantile(ours.answer, 0.5))/float64(quantile(earlier.answer, 0.5)))
	}
	b.report("request -> in all kernels, of the earlier release's, median of 5 pairs", median(kernel), "x", "<= 1")
	b.report("the same, lowest", slices.Min(kernel), "x", "")
	b.report("the same, highest", slices.Max(kernel), "x", "")
	b.report("request -> answer with all receipts, of the earlier release's, median", median(answer), "x", "<= 1")
	return nil
}

// latencies has what oneByOne returns.
type latencies struct{ kernel, answer []time.Duration }

// takeTurns brings up a new fleet of each release, and measures single blocks in both.
func (b *bench) takeTurns(ctx context.Context) (ours, earlier latencies, err error) {
	const turns, blocks = 60, 9
	sides := [2]*bench{{options: b.options}, {options: b.options}}
	sides[1].binary = b.earlier
	for i, prefix := range []string{"palpair", "palearlier"} {
		defer func() { err = errors.Join(err, sides[i].down(ctx)) }()
		if err := sides[i].upOf(ctx, fleet.Options{Prefix: prefix, GuestsPerNode: -1}); err != nil {
			return ours, earlier, err
		}
	}
	var took [2]latencies
	for turn := range 2 * turns {
		i := turn % 2
		kernel, answer, err := sides[i].oneByOne(ctx, blocks)
		if err != nil {
			return ours, earlier, err
		}
		took[i].kernel, took[i].answer = append(took[i].kernel, kernel...), append(took[i].answer, answer...)
	}
	return took[0], took[1], nil
}
