package blocks

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/bans"
	"github.com/palisade/palisade/internal/state/causes"
)

type scheduleInput struct {
	api.ListInput
	Ban    bans.Filter `query:"ban" enum:"true,false" doc:"true: only bans; false: everything else"`
	Reason string      `query:"reason" maxLength:"64"`
	Search string      `query:"search" maxLength:"255" doc:"As in GET /v1/blocks"`
}

// schedule lists when blocks will start or end by themselves, and when they return for those who are exempt, soonest first.
func (s *Resource) schedule(ctx context.Context, in *scheduleInput) (*api.StateOutput[wire.Page[wire.Due]], error) {
	cursor, err := api.DecodeCursor("due", in.Cursor)
	if err != nil {
		return nil, err
	}
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	after, ok := parsePlace(cursor)
	if cursor != "" && !ok {
		return nil, api.NotACursor(in.Cursor)
	}
	search := s.index.ForBlocks(ctx, in.Search)
	selected := func(b *fsm.Block) bool {
		return in.Ban.Selects(b.IsBan()) && (in.Reason == "" || b.Reason == in.Reason) && search.Finds(v, b)
	}
	rows := scheduleRows(v, selected, after, in.Limit)
	p := api.Page[wire.Due]{Kind: "due", Limit: in.Limit, Items: make([]wire.Due, 0, min(len(rows), in.Limit))}
	for _, row := range rows {
		if !p.Add(row.String(), func() wire.Due { return row.wire(v) }) {
			break
		}
	}
	return &api.StateOutput[wire.Page[wire.Due]]{ReadHeaders: h, Body: p.Wire()}, nil
}

// place is the position of a row in the schedule. Its text is the cursor.
type place struct {
	at     time.Time
	number uint64 // of the block
	part   string // empty if the row is about the whole block
}

func (p place) String() string {
	return strings.TrimSpace(strconv.FormatInt(p.at.UnixNano(), 10) + " " + fsm.FormatBlockID(p.number) + " " + p.part)
}

func (p place) compare(o place) int {
	return cmp.Or(p.at.Compare(o.at), cmp.Compare(p.number, o.number), cmp.Compare(p.part, o.part))
}

func parsePlace(s string) (place, bool) {
	nanos, rest, _ := strings.Cut(s, " ")
	id, part, _ := strings.Cut(rest, " ")
	n, err := strconv.ParseInt(nanos, 10, 64)
	number, isID := fsm.ParseBlockID(id)
	return place{at: time.Unix(0, n), number: number, part: part}, err == nil && isID
}

// scheduleRow is the next change of a whole block, or its return for one subject.
type scheduleRow struct {
	place
	block *fsm.Block
	what  string
	only  fsm.Target
}

func newScheduleRow(b *fsm.Block, at time.Time, what string, only fsm.Target) scheduleRow {
	number, _ := fsm.ParseBlockID(b.ID)
	return scheduleRow{place: place{at: at, number: number, part: only.String()}, block: b, what: what, only: only}
}

// scheduleRows returns the rows after a place, in order. If there are more than limit, only the first limit+1 are sure to have no gaps.
func scheduleRows(v *fsm.View, selected func(*fsm.Block) bool, after place, limit int) (rows []scheduleRow) {
	passed := func(row scheduleRow) bool { return row.compare(after) <= 0 }
	rows = slices.DeleteFunc(returnsOnAllVMs(v, selected), passed)
	// No row of a block is earlier than its place in Due. So the blocks that follow enough rows in their own places can't be on the page.
	inOrder := 0
	for b := range v.DueFrom(after.at, after.number) {
		if inOrder > limit {
			break
		}
		if !selected(b) {
			continue
		}
		own := slices.DeleteFunc(rowsOfBlock(v, b), passed)
		if len(own) > 0 && own[0].part == "" && own[0].at.Equal(b.Due()) {
			inOrder++
		}
		rows = append(rows, own...)
	}
	slices.SortFunc(rows, func(a, b scheduleRow) int { return a.compare(b.place) })
	return rows
}

// rowsOfBlock returns the block's own next change, if it has one, and a row for each part to which it returns.
func rowsOfBlock(v *fsm.View, b *fsm.Block) (rows []scheduleRow) {
	switch {
	case b.State == fsm.BlockPending:
		rows = append(rows, newScheduleRow(b, b.StartsAt, wire.DueStart, fsm.Target{}))
	case !b.ConfirmBy.IsZero() && (b.EndsAt.IsZero() || !b.EndsAt.Before(b.ConfirmBy)):
		rows = append(rows, newScheduleRow(b, b.ConfirmBy, wire.DueUnconfirmed, fsm.Target{}))
	case !b.EndsAt.IsZero():
		rows = append(rows, newScheduleRow(b, b.EndsAt, wire.DueEnd, fsm.Target{}))
	}
	for _, e := range b.Exceptions() {
		if b.List() != "" && !v.NamesAddress(b, e.Target.Prefix) { // the exception is there in case the list gets the address
			continue
		}
		if at := causes.StartFor(b, e.Target); !at.IsZero() && at.Equal(e.EndsAt) {
			rows = append(rows, newScheduleRow(b, at, wire.DueStart, e.Target))
		}
	}
	return rows
}

// returnsOnAllVMs returns the rows for the ends of exemptions from blocks on all VMs. Such blocks keep exceptions only for
// the senders of a filter.
func returnsOnAllVMs(v *fsm.View, selected func(*fsm.Block) bool) (rows []scheduleRow) {
	for b := range v.OpenOn(fsm.Target{AllVMs: true}) {
		if !selected(b) {
			continue
		}
		ends := map[fsm.Target][]time.Time{}
		for e := range v.Exemptions() {
			if !e.Subject.AllVMs && !e.PassesFilters && e.AppliesTo(b) && !v.IsArchived(e.Subject.VM) {
				ends[e.Subject] = append(ends[e.Subject], e.EndsAt)
			}
		}
		for subject, own := range ends {
			all := own
			if vm, known := v.VM(subject.VM); known { // its account may be exempt for longer
				all = slices.Concat(own, ends[fsm.Target{Account: vm.Owner}])
			}
			if at := causes.StartAfter(b, all...); !at.IsZero() && slices.ContainsFunc(own, at.Equal) {
				rows = append(rows, newScheduleRow(b, at, wire.DueStart, subject))
			}
		}
	}
	return rows
}

func (r *scheduleRow) wire(v *fsm.View) wire.Due {
	out := wire.Due{At: r.at, What: r.what, Block: api.WireBlock(v, r.block)}
	if r.part == "" {
		return out
	}
	out.Only = new(api.WireTarget(r.only))
	// With all exceptions in each row, the answer would grow with the square of their number.
	out.Block.Exceptions = slices.DeleteFunc(out.Block.Exceptions, func(e wire.BlockException) bool { return e.Target != *out.Only })
	if vm, known := v.VM(r.only.VM); known {
		out.OnlyName = vm.Name
	}
	if e := r.exemption(v); e != nil {
		out.Exemption = new(api.ExemptionOf(v, e))
	}
	return out
}

// exemption returns the exemption whose end lets the block return, nil if there is none.
func (r *scheduleRow) exemption(v *fsm.View) *fsm.Exemption {
	candidates := v.ExemptionsOn(r.only)
	if r.only.Prefix.IsValid() {
		for vm := range v.VMsWithin(r.only.Prefix) {
			candidates = append(candidates, v.ExemptionsOf(vm)...)
		}
	}
	for _, e := range candidates {
		if e.AppliesTo(r.block) && e.EndsAt.Equal(r.at) {
			return e
		}
	}
	return nil
}
