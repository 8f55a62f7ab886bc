package sense

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// headroom is the default rate of expected traffic, as a multiple of the incident's peak.
const headroom = 2

// expectedOf returns the traffic that the exemptions of a VM and its account expect, by kind. An exemption without a rate or destination
// is a grace period: it holds back policies, but staff still see the incident.
func expectedOf(view *fsm.View, vm *fsm.VM) map[string][]detect.Expected {
	byKind := map[string][]detect.Expected{}
	for _, e := range view.ExemptionsOf(vm) {
		if c := &e.From; c.Rate > 0 || c.Remote.IsValid() {
			byKind[c.Incident] = append(byKind[c.Incident], detect.Expected{Remote: c.Remote, Rate: float64(c.Rate)})
		}
	}
	return byKind
}

type expectRequest struct {
	Rate        uint64 `json:"rate,omitempty" minimum:"1" maximum:"1000000000" doc:"Expect traffic up to this value, in the unit of the peak. By default twice the peak, measured again if a block has kept it low"`
	Destination string `json:"destination,omitempty" maxLength:"64" doc:"Expect only traffic with this address or prefix"`
	Duration    string `json:"duration,omitempty" maxLength:"32" example:"30d" doc:"For how long. By default without an end, and for operators as long as the setting operator_grace allows"`
	Note        string `json:"note,omitempty" maxLength:"1024"`
}

type expectInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255"`
	Body expectRequest
}

func expectRoute() api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodPost, Path: "/v1/incidents/{id}/expect", ID: "expect-incident", Scope: fsm.ScopeSupport,
		Summary: "Mark an incident as expected: end it, lift its response's blocks, and exempt the VM from this kind up to a rate",
		Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade},
	}, expect)
}

// expect writes the exemption, the mark and the lifts in one log entry. feature/response then ends the steps that are not blocks.
func expect(ctx context.Context, f api.Fleet, in *expectInput) (*feature.Output[Detailed], error) {
	// The VM's node has a later peak than the state. It is asked first, so that the state is fresh for the compare-and-set.
	var current *Record
	if r, known := kindRecord.Get(f.View(), in.ID); known && r.Ended == nil && r.Node != "" {
		current, _ = api.AskOne(ctx, f, askIncident, in.ID, r.Node) // without it, the stored peak must do
	}
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	stored, _ := kindRecord.Object(view, in.ID)
	record, known := kindRecord.Decode(stored)
	switch {
	case !known, record.Expected != nil && f.Answered(ctx, in.Key):
		return getOne(ctx, f, &incidentInput{ID: in.ID})
	case current != nil && record.Ended == nil:
		record = *current
	}
	if err := checkExpectable(view, &record.Incident); err != nil {
		return nil, err
	}
	grant, err := in.Body.grant(ctx, f, &record)
	if err != nil {
		return nil, err
	}
	now, lifts := time.Now().UTC(), liftsOfResponse(view, in.ID)
	record.Expected = &incident.ExpectedTraffic{By: f.Caller(ctx), At: now, Rate: float64(grant.From.Rate), Until: grant.EndsAt}
	if in.Body.Rate == 0 && record.peakIsUnreliable(len(lifts)) && view.Writes() >= measuringFormat {
		record.Expected.MeasuringUntil = now.Add(measuringWait)
	}
	record.End(now, incident.EndExpected)
	if grant.Duration > 0 {
		record.Expected.Until = now.Add(grant.Duration)
	}
	if grant.From.Remote.IsValid() {
		record.Expected.Destination = grant.From.Remote.String()
	}
	ops := append([]fsm.Op{grant, kindRecord.Put(in.ID, record, stored)}, lifts...)
	if err := proposeAll(ctx, f, in.WriteInput, ops); err != nil {
		return nil, err
	}
	return getOne(ctx, f, &incidentInput{ID: in.ID})
}

// liftsOfResponse returns the ops that lift the blocks with which a policy has responded to an incident.
func liftsOfResponse(view *fsm.View, incidentID string) (lifts []fsm.Op) {
	response, _ := shared.Responses.Get(view, incidentID)
	for _, id := range response.Blocks {
		if b, known := view.Block(id); known && !b.State.Over() && b.EndsAt.Equal(response.Until) { // else a person has changed it
			lifts = append(lifts, fsm.LiftBlock{ID: id})
		}
	}
	return lifts
}

func checkExpectable(view *fsm.View, i *incident.Incident) error {
	if !slices.ContainsFunc(detect.Rules(), func(r detect.Rule) bool { return r.ID == i.Kind }) {
		return api.Refuse(wire.CodeConflict, "only an attack or abuse that was measured at one VM can be expected, not %s", i.Kind)
	}
	vm, known := view.VM(i.VM)
	if !known || i.Owner != "" && vm.Owner != i.Owner || i.Began.Before(vm.IDReusedAt) && vm.ConfirmedOwner() == "" {
		return api.Refuse(wire.CodeConflict, "the VM of this incident was deleted, or has another owner now")
	}
	return nil
}

// grant checks the request, and fills in its defaults.
func (r *expectRequest) grant(ctx context.Context, f api.Fleet, of *Record) (op fsm.GrantExemption, err error) {
	op.Subject, op.Note = fsm.Target{VM: of.VM}, r.Note
	op.From = fsm.Cause{Incident: of.Kind, Rate: cmp.Or(r.Rate, rateFor(of.highest()))}
	if r.Destination != "" {
		if op.From.Remote, err = parseDestination("body.destination", r.Destination); err != nil {
			return op, err
		}
	}
	if r.Duration != "" {
		if op.Duration, err = wire.ParseDuration(r.Duration); err != nil || op.Duration <= 0 {
			return op, api.RefuseField("body.duration", r.Duration, "want a duration, for example 3d")
		}
	}
	if f.Needs(ctx, fsm.ScopeAdmin, "") != nil {
		limit := cmp.Or(f.View().Settings().OperatorGrace, fsm.DefaultOperatorGrace)
		if op.Duration > limit {
			return op, api.Refuse(wire.CodeForbidden,
				"you can expect traffic for at most %.4g days; give such a time, or ask an admin (setting operator_grace)", limit.Hours()/24)
		}
		op.Duration = cmp.Or(op.Duration, limit)
	}
	err = r.keepPromise(f.View(), &op)
	return op, err
}

// keepPromise keeps a default from narrowing the exemption that op replaces.
func (r *expectRequest) keepPromise(view *fsm.View, op *fsm.GrantExemption) error {
	for _, old := range view.ExemptionsOn(op.Subject) {
		if old.From.Incident != op.From.Incident || old.From.Remote != op.From.Remote || old.From.Rate == 0 {
			continue
		}
		if r.Rate == 0 {
			op.From.Rate = max(op.From.Rate, old.From.Rate)
		}
		lastsLonger := op.Duration > 0 && (old.EndsAt.IsZero() || time.Until(old.EndsAt) > op.Duration)
		if r.Duration != "" || !lastsLonger {
			continue
		}
		if op.From.Rate > old.From.Rate {
			return api.Refuse(wire.CodeConflict,
				"exemption %s expects up to %d for longer than you can grant; ask an admin to raise it, or give a duration to replace it",
				old.ID, old.From.Rate)
		}
		op.Duration, op.EndsAt = 0, old.EndsAt
	}
	return nil
}

// proposeAll commits all ops, or none.
func proposeAll(ctx context.Context, f api.Fleet, in api.WriteInput, ops []fsm.Op) error {
	res, err := f.Propose(ctx, in, fsm.Batch{Ops: ops, Atomic: true}, api.Fields{})
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return api.Refusal(item.Err, nil)
		}
	}
	return err
}

type expectCmd struct {
	ID   string  `arg:"" names:"incident" help:"Id of the incident, as in palisade incident ls."`
	Rate *uint64 `placeholder:"VALUE" help:"Expect traffic up to this value, in the unit of the incident's peak. By default twice the peak, measured again if a block has kept it low."`
	To   string  `sets:"destination" placeholder:"PREFIX" help:"Expect only traffic with this address or prefix."`
	For  string  `sets:"duration" placeholder:"DURATION" help:"For how long, for example 30d. By default without an end, and for operators as long as they may grant."`
	Note string  `help:"Free-text note: why it is expected."`
}

func (c *expectCmd) Run(ctx context.Context, t console.Terminal) error {
	request := struct {
		expectRequest
		Rate *uint64 `json:"rate,omitempty"` // so that the API refuses a 0
	}{expectRequest{Destination: c.To, Duration: c.For, Note: c.Note}, c.Rate}
	var out Detailed
	if err := t.Send(ctx, http.MethodPost, "/v1/incidents/"+url.PathEscape(c.ID)+"/expect", request, &out); err != nil {
		return err
	}
	if t.JSON() || out.Expected == nil {
		return t.PrintJSON(out)
	}
	if out.Restriction != nil && !out.Restriction.OnlyProtects {
		t.Note("the VM is still %s; see: palisade vm show %s\n", out.Restriction.Text(), out.VM)
	}
	return t.PrintText("incident " + out.ID + " is expected: " + expectedText(out.Kind, out.Expected) + "\n")
}

func expectedText(kind string, e *incident.ExpectedTraffic) string {
	line := "up to " + incident.Figure(e.Rate) + " " + incident.KindOf(kind).Unit
	if e.Destination != "" {
		line += ", only with " + e.Destination
	}
	if !e.Until.IsZero() {
		line += ", until " + text.Time(e.Until)
	}
	if time.Now().Before(e.MeasuringUntil) {
		line += "; the rate is provisional, and rises if the next two minutes of this traffic need more"
	}
	return line
}
