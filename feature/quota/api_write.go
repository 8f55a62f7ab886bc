package quota

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// changeInput is a request without a body that changes a quota.
type changeInput struct {
	api.WriteInput
	ID requestID `path:"id" maxLength:"300" doc:"vm: and the id or unique name of a VM, or account: and an account"`
}

// errSoAlready means that a request has nothing to change.
var errSoAlready = errors.New("it is so already")

type editor func(q *state.Quota, now time.Time) error

// change reads a quota, lets edit change it, and writes it back. A repeated request changes nothing.
func (a *handlers) change(ctx context.Context, f api.Fleet, in changeInput, create bool, edit editor) (*output, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	find := in.ID.existing
	if create {
		find = in.ID.find
	}
	q, err := find(f, view)
	if err != nil {
		return nil, err
	}
	if !f.Answered(ctx, in.Key) {
		if err = edit(q, a.now().UTC().Truncate(time.Millisecond)); err == nil {
			var res fsm.Result
			res, err = f.Propose(ctx, in.WriteInput, q.Put(), api.Fields{})
			if res.Object != nil {
				q.Stored = res.Object
			}
		}
	}
	if err != nil && !errors.Is(err, errSoAlready) {
		return nil, err
	}
	return a.present(ctx, f, q), nil
}

// checkRevision refuses a change that is meant for another revision of the quota. It returns the revision that was asked for, if any.
func checkRevision(q *state.Quota, match api.MatchInput) (revision uint64, err error) {
	if match.IfMatch != `"0"` { // which means that there must be no quota yet
		revision, err = match.Revision()
	}
	if err == nil && match.IfMatch != "" && revision != q.Revision() {
		return 0, api.Refuse(wire.CodeRevision, "the quota has changed since you read it; read it again")
	}
	return revision, err
}

type putInput struct {
	api.WriteInput
	api.MatchInput
	ID   requestID `path:"id" maxLength:"300" doc:"vm: and the id or unique name of a VM, or account: and an account"`
	Tag  string    `query:"tag" maxLength:"64" doc:"Marks the quota as this caller's, until the terms are changed without it"`
	Body state.QuotaTerms
}

func (a *handlers) put(ctx context.Context, f api.Fleet, in *putInput) (*output, error) {
	t := in.Body
	t.Day, t.Zone = cmp.Or(t.Day, 1), cmp.Or(t.Zone, "UTC")
	t.Counts, t.Then = cmp.Or(t.Counts, state.CountBoth), cmp.Or(t.Then, state.ThenBill)
	_, noZone := time.LoadLocation(t.Zone)
	switch {
	case noZone != nil || t.Zone == "Local":
		return nil, api.RefuseField("body.zone", t.Zone, `is not a valid time zone: want for example "Europe/Berlin" or "UTC"`)
	case t.Then != state.ThenLimit && t.Rate != 0:
		return nil, api.RefuseField("body.bits_per_second", t.Rate, "belongs to then: limit")
	case t.Then == state.ThenLimit && (t.Rate < fsm.MinRateBits || t.Rate > fsm.MaxRateBits):
		return nil, api.RefuseField("body.bits_per_second", t.Rate, "a limit needs a rate from %d to %d bit/s", fsm.MinRateBits,
			uint64(fsm.MaxRateBits))
	}
	return a.change(ctx, f, changeInput{in.WriteInput, in.ID}, true, func(q *state.Quota, now time.Time) error {
		tag := state.NewTag(f.Caller(ctx), in.Tag)
		if q.QuotaTerms == t && (in.Tag == "" || q.Tag == tag) {
			return errSoAlready
		}
		if _, err := checkRevision(q, in.MatchInput); err != nil {
			return err
		}
		q.Tag = tag
		if q.QuotaTerms == t {
			return nil
		}
		q.SetTerms(t, now)
		if q.Stored == nil { // its first period must not reach back into one that has ended
			js := state.NewJournals(f.View(), a.tenancy, now)
			q.Journaled, q.Past[0].Until = true, bill.Later(q.Past[0].Until, js.UnbilledSince(js.UpToDate(q.ID), q.Owner, now))
			q.Past[0].Until = bill.Later(q.Past[0].Until, js.ReusedAt(q.VM))
		}
		return nil
	})
}

type additionRequest struct {
	Bytes     uint64 `json:"bytes" minimum:"1" maximum:"100000000000000000"`
	Reference string `json:"reference,omitempty" maxLength:"64" doc:"Of the order. Traffic with the same reference is added only once"`
}

type addInput struct {
	api.WriteInput
	ID   requestID `path:"id" maxLength:"300" doc:"vm: and the id or unique name of a VM, or account: and an account"`
	Body additionRequest
}

func (a *handlers) add(ctx context.Context, f api.Fleet, in *addInput) (*output, error) {
	return a.change(ctx, f, changeInput{in.WriteInput, in.ID}, false, func(q *state.Quota, now time.Time) error {
		same := slices.IndexFunc(q.Additions, func(a state.Addition) bool { return a.Reference != "" && a.Reference == in.Body.Reference })
		switch {
		case same >= 0 && q.Additions[same].Bytes == in.Body.Bytes:
			return errSoAlready
		case same >= 0:
			return api.Refuse(wire.CodeConflict, "%d bytes were added with this reference before", q.Additions[same].Bytes)
		case len(q.Additions) >= state.MaxAdditions && q.PeriodAt(now).Has(q.Additions[0].At):
			return api.Refuse(wire.CodeConflict, "traffic was added %d times in this period; raise the quota instead", state.MaxAdditions)
		}
		q.Additions = append(q.Additions, state.Addition{At: now, Bytes: in.Body.Bytes, Owner: q.Owner, Reference: in.Body.Reference})
		q.Additions = state.Last(q.Additions, state.MaxAdditions)
		return nil
	})
}

func (a *handlers) reset(ctx context.Context, f api.Fleet, in *changeInput) (*output, error) {
	return a.change(ctx, f, *in, false, func(q *state.Quota, now time.Time) error {
		q.Reset(now)
		return nil
	})
}

type removeInput struct {
	api.WriteInput
	api.MatchInput
	ID requestID `path:"id" maxLength:"300" doc:"vm: and the id or unique name of a VM, or account: and an account"`
}

func (a *handlers) remove(ctx context.Context, f api.Fleet, in *removeInput) (*output, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	q, err := in.ID.existing(f, view)
	if err != nil {
		return nil, err
	}
	revision, err := checkRevision(q, in.MatchInput)
	if err == nil {
		_, err = f.Propose(ctx, in.WriteInput, state.KindQuota.Delete(q.ID, revision), api.Fields{})
	}
	if err != nil {
		return nil, err
	}
	return a.present(ctx, f, q), nil
}
