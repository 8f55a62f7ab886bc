package apps

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

type endAppInput struct {
	httpapi.WriteInput
	Name          string `path:"name" maxLength:"255"`
	DeleteVolumes bool   `query:"delete_volumes" doc:"true: delete its volume and its kept volumes, even if the app was stopped before"`
	FreeName      bool   `query:"free_name" doc:"true: other accounts can have its name and port at once. Only for staff"`
	Account       string `query:"account" maxLength:"255" doc:"Change nothing unless the app belongs to this account"`
}

func (s *service) stopApp(ctx context.Context, f httpapi.Fleet, in *endAppInput) (*stopOutput, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	c := state.ReadAll(v)
	a := c.Apps[in.Name]
	if done, known := v.Remembered(f.Caller(ctx), in.Key); known && a == nil { // the answer to an earlier try was lost
		done.Replayed = true
		return &stopOutput{httpapi.Wrote(done, 0)}, nil
	}
	if in.DeleteVolumes || in.FreeName {
		a = c.AppOrEnded(in.Name)
	}
	switch {
	case a == nil || !mayUse(ctx, f, a.Account):
		return nil, apitypes.ErrNoApp(in.Name)
	case in.FreeName && f.Customer(ctx) != "":
		return nil, httpapi.Refuse(wire.CodeForbidden, "only the hoster can free a name")
	case in.Account != "" && in.Account != a.Account:
		return nil, httpapi.Refuse(wire.CodeConflict, "the app %s belongs to %s, not to %s; nothing was changed",
			a.ID, cmp.Or(a.Account, "no account"), in.Account)
	}
	// A stop normally fails if the app has changed since it was read. That check is off for staff, so that a customer can't prevent
	// the stop with constant updates. It stays on if the request names an account, because the change could be a new owner.
	if f.Customer(ctx) == "" && in.Account == "" {
		a.Revision = 0
	}
	p := &live.Snapshot{Catalog: c, Contacts: s.contacts.Current(ctx), Now: s.node.Now()}
	ops := endOps(p, a, endOptions{DeleteVolumes: in.DeleteVolumes, FreeName: in.FreeName})
	if len(ops) == 0 {
		return &stopOutput{httpapi.Wrote(fsm.Result{Index: v.Index()}, 0)}, nil
	}
	res, err := proposeAll(ctx, f, in.WriteInput, ops)
	if err != nil {
		return nil, err
	}
	return &stopOutput{httpapi.Wrote(res, 0)}, nil
}

// endOptions say what ends together with an app.
type endOptions struct {
	DeleteVolumes bool // its volume, and those that were kept under its name
	FreeName      bool // the reservation of its name and port
}

// endOps returns the ops for a request to end an app, which may have been stopped before.
func endOps(p *live.Snapshot, a *state.App, in endOptions) (ops []fsm.Op) {
	running := a.Ended.IsZero()
	if running {
		ops = append(ops, fsm.DeleteObject{Kind: state.KindApp, ID: a.ID, IfRevision: a.Revision})
	}
	if running && !in.FreeName {
		ended := *a
		ended.Ended, ended.Sealed, ended.Variables = p.Now, nil, nil
		ops = append(ops, feature.PutObject(state.KindEnded, a.ID, ended, 0))
	}
	if ended := p.Ended[a.ID]; in.FreeName && ended != nil {
		ops = append(ops, fsm.DeleteObject{Kind: state.KindEnded, ID: a.ID, IfRevision: ended.Revision})
	}
	if v := p.VolumeOf(a); running && v.Place != "" {
		ops = append(ops, fsm.DeleteObject{Kind: state.KindVolume, ID: a.ID, IfRevision: v.Revision})
	}
	if running && !in.DeleteVolumes {
		ops = append(ops, keepOps(p, a)...)
	}
	if in.DeleteVolumes {
		for _, v := range p.KeptOf(a.ID, a.Account) {
			ops = append(ops, p.DeleteKept(v)...)
		}
	}
	return ops
}

// keepOps returns the ops that keep the volume of an app that is stopped now.
func keepOps(p *live.Snapshot, a *state.App) []fsm.Op {
	v := p.VolumeOf(a)
	kept := v.Keep(a, p.Now)
	// Its time begins anew, and its revision guards against a plan that reuses it meanwhile.
	if awaited := awaitedBy(p.Catalog, a); awaited != nil {
		*kept = *awaited
		kept.Kept.Since, kept.Kept.Until = p.Now, time.Time{}
	}
	if kept.Place == "" {
		return nil
	}
	if place := p.Places[kept.Place]; kept.Saved.Digest != "" || place != nil && p.Heard(place.Host) {
		kept.Kept.Until = p.Now.Add(state.KeepVolumeFor)
	}
	return []fsm.Op{kept.Put(state.KeptID(kept.Place))}
}

// proposeAll writes all ops or none. The result has the object of the first one.
func proposeAll(ctx context.Context, f httpapi.Fleet, in httpapi.WriteInput, ops []fsm.Op) (fsm.Result, error) {
	res, err := f.Propose(ctx, in, fsm.Batch{Ops: ops, Atomic: true}, httpapi.Fields{})
	if err != nil {
		return res, err
	}
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return res, problem(item.Err)
		}
	}
	res.Object = res.Items[0].Object
	return res, nil
}
