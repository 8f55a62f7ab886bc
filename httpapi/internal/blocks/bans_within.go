package blocks

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// bansPerCommit keeps a log entry below chunkBytes, even if each lift has the longest note.
const bansPerCommit = 1000

type liftBansInput struct {
	api.WriteInput
	api.WaitInput
	NoteInput
	Within string `query:"within" required:"true" minLength:"1" maxLength:"64" doc:"An address or a prefix" example:"203.0.113.0/24"`
}

type liftBansOutput struct {
	Status int
	api.WriteHeaders
	Body wire.LiftedBans
}

// banFilter selects the bans inside a prefix, whoever has made them.
type banFilter struct{ within netip.Prefix }

func parseBanFilter(location, text string) (banFilter, error) {
	if all, err := netip.ParsePrefix(text); err == nil && all.Bits() == 0 && all == all.Masked() { // not valid as a block's target
		return banFilter{all}, nil
	}
	p, refused := api.ParsePrefix("prefix", text)
	if refused != nil {
		return banFilter{}, api.Refusal(refused, api.Fields{"prefix": api.At(location, text)})
	}
	return banFilter{p}, nil
}

func (f banFilter) matches(b *fsm.Block) bool {
	return b.IsBan() && b.Target.Prefix.Bits() >= f.within.Bits() && f.within.Contains(b.Target.Prefix.Addr())
}

// remaining returns the active blocks that apply to a part of the prefix, except the bans inside it.
func (f banFilter) remaining(v *fsm.View) []wire.Block { return activeWithin(v, f.within, f.matches) }

// activeWithin returns the active blocks that name a part of a prefix, and stop its packets, without the skipped ones.
func activeWithin(v *fsm.View, within netip.Prefix, skip func(*fsm.Block) bool) []wire.Block {
	found := []wire.Block{}
	stops := v.Stopping(fsm.Target{Prefix: within}, fsm.RoleTarget, fsm.RoleSender)
	// The widest come first, so that single addresses can't crowd them out. Targets other than a prefix have -1 bits.
	slices.SortStableFunc(stops, func(a, b fsm.Stop) int { return a.Block.Target.Prefix.Bits() - b.Block.Target.Prefix.Bits() })
	for _, stop := range stops {
		if v.NamesAddress(stop.Block, within) && !skip(stop.Block) && len(found) < maxListedBlocks {
			found = append(found, api.WireBlock(v, stop.Block))
		}
	}
	return found
}

func (s *Resource) liftBans(ctx context.Context, in *liftBansInput) (*liftBansOutput, error) {
	wait, err := api.WaitOf(in.WaitInput)
	if err != nil {
		return nil, err
	}
	filter, err := parseBanFilter("query.within", in.Within)
	if err != nil {
		return nil, err
	}
	if err := checkBulkKey(in.Key); err != nil {
		return nil, err
	}
	v, err := s.StrongView(ctx)
	if err != nil {
		return nil, err
	}
	open := slices.DeleteFunc(v.OpenOnAddresses(filter.within), func(b *fsm.Block) bool { return !filter.matches(b) })
	if len(open) > 0 {
		if refused := s.checkLiftNote(ctx, v, fsm.LiftBlock{ID: open[0].ID, Note: in.Note}); refused != nil {
			return nil, api.Refusal(refused, api.Fields{"note": api.At("query.note", nil)})
		}
	}
	body := wire.LiftedBans{Blocks: api.Each(open, blockID), Remaining: filter.remaining(v)}
	if in.DryRun {
		return nil, &preview{wire.Preview{Would: wire.Outcome{Status: http.StatusOK, Bans: &body}}}
	}
	res, err := s.liftInParts(ctx, v, &banLift{banFilter: filter, ids: body.Blocks, key: in.Key, note: in.Note})
	if err != nil {
		return nil, err
	}
	body.Blocks = api.Each(res.Items, func(item fsm.Result) string { return item.Block.ID })
	out := &liftBansOutput{Status: http.StatusOK, WriteHeaders: api.Wrote(res, 0), Body: body}
	if wait != 0 && len(res.Items) > 0 {
		// Kernels follow the log in order, so a receipt for the last lift stands for all of them.
		last, confirmed := s.written(ctx, res, []*fsm.Block{res.Items[len(res.Items)-1].Block}, wait)
		out.Body.Unconfirmed = last[0].Unconfirmed
		if !confirmed {
			out.Status = http.StatusAccepted
		}
	}
	return out, nil
}

// banLift is a checked request to lift bans.
type banLift struct {
	banFilter
	ids       []string // of the bans that are open
	key, note string
}

// liftInParts commits the lifts, and returns the last commit's result with the items of all. A retry finds the earlier commits by their
// keys. It goes on only after a full one, so that it does not lift bans that were made after the request had succeeded.
func (s *Resource) liftInParts(ctx context.Context, v *fsm.View, l *banLift) (all fsm.Result, err error) {
	actor, ids := api.CallerOf(ctx).Actor, l.ids
	for part := 0; ; part++ {
		var key string
		var res fsm.Result
		if l.key != "" {
			key = l.key + "#" + strconv.Itoa(part)
			res, _ = v.Remembered(actor, api.PresentKey(v, s.Clock(), actor, key, ""))
			res.Replayed = len(lifted(res.Items, l.matches)) > 0
		}
		if !res.Replayed {
			n := min(len(ids), bansPerCommit)
			if n == 0 {
				return all, nil
			}
			lifts := api.Each(ids[:n], func(id string) fsm.Op { return fsm.LiftBlock{ID: id, Note: l.note} })
			if res, err = s.Commit(ctx, key, fsm.Batch{Ops: lifts}); err != nil {
				return all, l.interrupted(err, len(all.Items))
			}
			ids = ids[n:]
		}
		if res.Err != nil {
			return all, api.Refusal(res.Err, api.Fields{"key": api.At("header.Idempotency-Key", l.key)})
		}
		all.Index, all.Replayed, all.Items = res.Index, res.Replayed, append(all.Items, lifted(res.Items, l.matches)...)
		if len(res.Items) < bansPerCommit {
			return all, nil
		}
	}
}

// interrupted rewrites the error of one commit, which would claim that nothing has changed, or name that commit's own key.
func (l *banLift) interrupted(err error, done int) error {
	p := api.ProblemIn(err)
	if done > 0 || p.Code == wire.CodeUnknownOutcome {
		p.Detail = p.Title + ": at least " + strconv.Itoa(done) + " bans are lifted; send the same request again for the rest"
		p.Instance = l.key
	}
	return err
}
