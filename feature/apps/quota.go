package apps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/host"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// readQuota returns the quota of an account, with only the uploads that nodes still keep. It is zero if the account has none.
func readQuota(v *fsm.View, account string, now time.Time) (q state.StoredQuota) {
	if o, known := v.Object(state.KindQuota, account); known {
		q, _ = feature.ReadObject[state.StoredQuota](o)
		q.Revision = o.Revision
	}
	q.Uploads = slices.DeleteFunc(q.Uploads, func(u state.Upload) bool { return now.Sub(u.At) > imagestore.UnusedFor })
	return q
}

// taken returns what an account with these apps counts against its quota.
func taken(c *state.Catalog, account string, apps []*state.App) (sum state.AppQuota) {
	sum.Disk = keptBytes(c, account, apps)
	for _, a := range apps {
		most := takenByCopies(c, a)
		sum.Apps, sum.CPU, sum.Memory, sum.Disk = sum.Apps+1, sum.CPU+most.CPU, sum.Memory+most.Memory, sum.Disk+most.Disk+a.Volume.Size
	}
	return sum
}

// takenByCopies returns the largest of three amounts: what an app asks for; the same with its last release, to which it may go back; and
// what the existing copies of any one version have, which stay while a command before a new version has not succeeded.
func takenByCopies(c *state.Catalog, a *state.App) (most state.AppQuota) {
	count := func(l hostapi.Limits, image hostapi.Image, copies int) {
		most.CPU, most.Memory = max(most.CPU, l.CPU*float64(copies)), max(most.Memory, l.Memory*int64(copies))
		most.Disk = max(most.Disk, (l.Disk+image.Space())*int64(copies))
	}
	count(a.Limits, a.Image, a.Backs)
	if a.Revision == 0 { // what is left with its name belongs to an earlier app
		return most
	}
	if r := c.Releases[a.ID]; r != nil && r.Version >= a.First {
		count(r.Limits, r.Image, a.Backs)
	}
	copies := map[int]int{} // by version
	for _, p := range c.OfApp[a.ID] {
		if !p.Front && !a.Disowns(p) {
			copies[p.Version]++
			count(p.Limits, p.Image, copies[p.Version])
		}
	}
	return most
}

// rounding is larger than the error of adding up cores.
const rounding = 1e-9

// checkQuota refuses a new or changed app that takes its account beyond the quota. An account that is beyond it already may still make
// changes that take no more.
func checkQuota(c *state.Catalog, limit state.AppQuota, a *state.App) error {
	apps := c.OfAccount[a.Account]
	others := slices.DeleteFunc(slices.Clone(apps), func(other *state.App) bool { return other.ID == a.ID })
	before, after := taken(c, a.Account, apps), taken(c, a.Account, append(others, a))
	var what string
	switch {
	case after.Apps > max(limit.Apps, before.Apps):
		what = fmt.Sprintf("%d apps, and its quota is %d", after.Apps, limit.Apps)
	case after.CPU > max(limit.CPU, before.CPU)+rounding:
		what = fmt.Sprintf("%.4g cores, and its quota is %.4g", after.CPU, limit.CPU)
	case after.Memory > max(limit.Memory, before.Memory):
		what = fmt.Sprintf("%s of memory, and its quota is %s", host.Size(after.Memory), host.Size(limit.Memory))
	case after.Disk > max(limit.Disk, before.Disk):
		what = fmt.Sprintf("%s of disk, and its quota is %s", host.Size(after.Disk), host.Size(limit.Disk))
		if keptBytes(c, a.Account, apps) > 0 {
			what += `; the volumes of stopped apps count, see "palisade app volume ls"`
		}
	default:
		return nil
	}
	return httpapi.Refuse(wire.CodeConflict, "the account would have %s", what)
}

// withinQuota returns the ops that write the app of a customer, or an error if the app exceeds the quota. The ops fail if the app or the
// quota has changed meanwhile, or, for a new app, if any customer has created one.
func (s *service) withinQuota(v *fsm.View, a *state.App) ([]fsm.Op, error) {
	q, c := readQuota(v, a.Account, s.node.Now()), state.ReadAll(v)
	created, known := v.Object(state.KindCreated, state.CreatedID)
	if q.Revision == 0 || !known {
		return nil, errNoQuota()
	}
	ops := []fsm.Op{feature.PutObject(state.KindApp, a.ID, a, a.Revision), q.Put(a.Account)}
	if a.Revision == 0 {
		if c.Apps[a.ID] != nil {
			return nil, problem(&fsm.Error{Code: fsm.CodeRevision})
		}
		ops = append(ops, feature.PutObject(state.KindCreated, state.CreatedID, map[string]uint64{"replaces": created.Revision},
			created.Revision))
	}
	return ops, cmp.Or(checkQuota(c, q.AppQuota, a), checkEndingCopies(c, q.AppQuota, a))
}

func (s *service) proposeWithinQuota(ctx context.Context, f httpapi.Fleet, in httpapi.WriteInput, a *state.App) (fsm.Result, error) {
	ops, err := s.withinQuota(f.View(), a)
	if err != nil {
		return fsm.Result{}, err
	}
	return proposeAll(ctx, f, in, ops)
}

func errNoQuota() error {
	return httpapi.Refuse(wire.CodeForbidden, "the account has no quota for apps; ask the hoster for one")
}

type quotaInput struct {
	Account string `query:"account" maxLength:"255" doc:"Customers may leave it out"`
}

func (s *service) showQuota(ctx context.Context, f httpapi.Fleet, in *quotaInput) (*feature.Output[apitypes.AppQuotaStatus], error) {
	account, err := askedAccount(ctx, f, in.Account)
	if err != nil {
		return nil, err
	}
	if account == "" {
		return nil, httpapi.RefuseField("query.account", "", "is missing")
	}
	v := f.View()
	c := state.ReadAll(v)
	out := apitypes.AppQuotaStatus{Account: account, Limit: readQuota(v, account, s.node.Now()).AppQuota,
		Taken: taken(c, account, c.OfAccount[account])}
	return &feature.Output[apitypes.AppQuotaStatus]{Body: out}, nil
}

type setQuotaInput struct {
	httpapi.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"The account"`
	Body state.AppQuota
}

func (s *service) setQuota(ctx context.Context, f httpapi.Fleet, in *setQuotaInput) (*stopOutput, error) {
	if _, known := f.View().Object(state.KindCreated, state.CreatedID); !known {
		if _, err := s.node.Commit(ctx, f.Caller(ctx), feature.PutObject(state.KindCreated, state.CreatedID, struct{}{}, 0)); err != nil {
			return nil, problem(err)
		}
	}
	q := readQuota(f.View(), in.ID, s.node.Now())
	q.AppQuota, q.Revision = in.Body, 0 // unconditional, so that a busy customer can't keep an admin from lowering the quota
	res, err := f.Propose(ctx, in.WriteInput, q.Put(in.ID), httpapi.Fields{})
	if err != nil {
		return nil, err
	}
	return &stopOutput{httpapi.Wrote(res, 0)}, nil
}
