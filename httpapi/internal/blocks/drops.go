package blocks

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
)

// MaxDropNodes is how many nodes have series of their own in one answer. The drops of all others, which dropped less, are added up.
const MaxDropNodes = 16

// maxDropBlocks limits the blocks of one VM whose series are asked for.
const maxDropBlocks = 100

// SinceInput is how far back a plot goes.
type SinceInput struct {
	Since string `query:"since" maxLength:"32" default:"1h" doc:"How far back, 1m to 24h: in steps of 10 s up to an hour, else of 5 min"`
}

func (in SinceInput) span() (span time.Duration, coarse bool, err error) {
	span, derr := wire.ParseDuration(in.Since)
	if derr != nil || span < time.Minute || span > fsm.DropsCoarseSpan {
		return 0, false, api.RefuseField("query.since", in.Since, "want a duration from 1m to 24h, for example 1h")
	}
	return span, span > fsm.DropsFineSpan, nil
}

type dropsInput struct {
	SinceInput
	Node string `query:"node" maxLength:"255" doc:"Only this node"`
}

func (s *Resource) drops(ctx context.Context, in *dropsInput) (*api.BodyOutput[wire.Drops], error) {
	span, coarse, err := in.span()
	if err != nil {
		return nil, err
	}
	if in.Node != "" && len(s.Tracker.Member(in.Node)) == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "there is no node %s", api.Echo(in.Node))
	}
	return &api.BodyOutput[wire.Drops]{Body: s.plot(ctx, fsm.DropsQuery{Coarse: coarse}, span, in.Node)}, nil
}

type blockDropsInput struct {
	SinceInput
	ID string `path:"id" maxLength:"64" example:"b17"`
}

func (s *Resource) blockDrops(ctx context.Context, in *blockDropsInput) (*api.BodyOutput[wire.Drops], error) {
	span, coarse, err := in.span()
	if err != nil {
		return nil, err
	}
	b, err := readBlock(ctx, s.Opts.Backend.View(), in.ID)
	if err != nil {
		return nil, err
	}
	return &api.BodyOutput[wire.Drops]{Body: s.plot(ctx, fsm.DropsQuery{Blocks: []string{b.ID}, Coarse: coarse}, span, "")}, nil
}

type vmDropsInput struct {
	SinceInput
	ID string `path:"id" maxLength:"255" doc:"VM id, or a name that only one VM has"`
}

func (s *Resource) vmDrops(ctx context.Context, in *vmDropsInput) (*api.BodyOutput[wire.Drops], error) {
	span, coarse, err := in.span()
	if err != nil {
		return nil, err
	}
	v := s.Opts.Backend.View()
	vm, ferr := v.ResolveVM("id", in.ID)
	if ferr != nil {
		return nil, api.Refusal(ferr, api.Fields{"id": api.At("path.id", in.ID)})
	}
	q := fsm.DropsQuery{Coarse: coarse}
	for _, b := range v.ApplyingTo(vm) {
		if api.CallerMayRead(ctx, b) && len(q.Blocks) < maxDropBlocks {
			q.Blocks = append(q.Blocks, b.ID)
		}
	}
	if len(q.Blocks) == 0 { // an empty list would mean all blocks
		q.Blocks = []string{""}
	}
	return &api.BodyOutput[wire.Drops]{Body: s.plot(ctx, q, span, "")}, nil
}

// plot asks all members, or only one, what they dropped, and puts their series on a common time axis.
func (s *Resource) plot(ctx context.Context, q fsm.DropsQuery, span time.Duration, node string) wire.Drops {
	step := fsm.DropsFineStep
	if q.Coarse {
		step = fsm.DropsCoarseStep
	}
	end := s.Now().UTC().Truncate(step)
	out := wire.Drops{
		Step: int(step / time.Second), Points: int(span / step), From: end.Add(-span.Truncate(step)),
		Series: []wire.DropSeries{}, Known: []wire.KnownDrops{}, Silent: []wire.SilentNode{},
	}
	answers := map[string]*fsm.Drops{}
	for _, r := range s.Tracker.Ask(ctx, fsm.AskDrops.Ask(q), node) {
		switch id, d := r.Member.ID, fsm.AskDrops.Answer(&r.Report); {
		case r.Ok && d != nil && d.Step == step:
			answers[id] = d
			out.Known = append(out.Known, wire.KnownDrops{Node: id, From: d.End.Add(-time.Duration(d.Steps) * step).UTC()})
		case r.Ok:
			out.Silent = append(out.Silent, wire.SilentNode{Node: id, Why: "it is of a version that does not keep it"})
		default:
			out.Silent = append(out.Silent, wire.SilentNode{Node: id, Why: "it " + fanout.NoAnswer(r.Err)})
		}
	}
	lead := leading(answers)
	sums := map[string]*wire.DropSeries{}
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		for _, series := range answers[id].Series {
			name := id
			if !lead[id] {
				name = ""
			}
			key := name + "\x00" + series.Reason + "\x00" + series.Block
			into := sums[key]
			if into == nil {
				into = &wire.DropSeries{Node: name, Reason: series.Reason, Block: series.Block, Packets: make([]*float64, out.Points),
					Bytes: make([]*float64, out.Points)}
				sums[key] = into
			}
			lay(into, &out, answers[id], series)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(sums)) {
		out.Series = append(out.Series, *sums[key])
	}
	return out
}

// leading returns the nodes that dropped the most packets, at most MaxDropNodes of them.
func leading(answers map[string]*fsm.Drops) map[string]bool {
	total := map[string]uint64{}
	for id, d := range answers {
		for _, series := range d.Series {
			for _, n := range series.Packets {
				total[id] += n
			}
		}
	}
	ids := slices.SortedFunc(maps.Keys(total), func(a, b string) int { return cmp.Or(cmp.Compare(total[b], total[a]), cmp.Compare(a, b)) })
	lead := map[string]bool{}
	for _, id := range ids[:min(len(ids), MaxDropNodes)] {
		lead[id] = true
	}
	return lead
}

// lay adds a series of a member (d) to a series of the answer, at the same points in time.
func lay(into *wire.DropSeries, out *wire.Drops, d *fsm.Drops, series fsm.DropSeries) {
	first := int(d.End.Add(-time.Duration(d.Steps)*d.Step).Sub(out.From) / d.Step)
	add := func(at **float64, n uint64) {
		rate := float64(n) / d.Step.Seconds()
		if *at != nil {
			rate += **at
		}
		*at = &rate
	}
	for i := range min(len(series.Packets), len(series.Bytes), d.Steps) {
		if k := first + i; k >= 0 && k < out.Points {
			add(&into.Packets[k], series.Packets[i])
			add(&into.Bytes[k], series.Bytes[i])
		}
	}
}
