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
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// kindQuota is the kind of the objects with a storedQuota, by account.
const kindQuota = "app_quota"

// One object of kindCreated is written whenever a customer creates an app. No op can require that an object does not exist, so without it,
// two customers could create the same name at a time, and the second one would get the app of the first.
const kindCreated, createdID = "app_created", "by_customers"

// appQuota is an amount of apps: what an account may run with its own token, or what it runs.
type appQuota struct {
	Apps   int     `json:"apps" minimum:"0"`
	CPU    float64 `json:"cpu" minimum:"0" doc:"Cores of all copies"`
	Memory int64   `json:"memory" minimum:"0" doc:"Bytes of all copies"`
	Disk   int64   `json:"disk" minimum:"0" doc:"Bytes of all copies, each with its image"`
}

// storedQuota is written with every change that a customer makes, so that two changes at a time can't both take what is left.
type storedQuota struct {
	appQuota
	revision uint64   `json:"-"`
	Uploads  []upload `json:"uploads,omitempty"`
	Replaces uint64   `json:"replaces,omitempty"` // the previous revision, so that each write changes the data and gets a new revision
}

// upload is an image that a customer has sent lately. It entitles the customer to use the image.
type upload struct {
	Digest string    `json:"digest"`
	Size   int64     `json:"size"`
	At     time.Time `json:"at"`
	// Save is true for the archive of a saved volume. Digest is then the id of the job, and Size that of the volume until the archive
	// has arrived.
	Save bool `json:"save,omitempty"`
}

// readQuota returns the quota of an account, with only the uploads that nodes still keep. It is zero if the account has none.
func readQuota(v *fsm.View, account string, now time.Time) (q storedQuota) {
	if o, known := v.Object(kindQuota, account); known {
		q, _ = feature.ReadObject[storedQuota](o)
		q.revision = o.Revision
	}
	q.Uploads = slices.DeleteFunc(q.Uploads, func(u upload) bool { return now.Sub(u.At) > unusedFor })
	return q
}

func (q *storedQuota) put(account string) fsm.Op {
	q.Replaces = q.revision
	return feature.PutObject(kindQuota, account, q, q.revision)
}

// taken returns what an account with these apps counts against its quota.
func (c *catalog) taken(account string, apps []*App) (sum appQuota) {
	sum.Disk = c.keptBytes(account, apps)
	for _, a := range apps {
		most := c.takenByCopies(a)
		sum.Apps, sum.CPU, sum.Memory, sum.Disk = sum.Apps+1, sum.CPU+most.CPU, sum.Memory+most.Memory, sum.Disk+most.Disk+a.Volume.Size
	}
	return sum
}

// takenByCopies returns the largest of three amounts: what an app asks for; the same with its last release, to which it may go back; and
// what the existing copies of any one version have, which stay while a command before a new version has not succeeded.
func (c *catalog) takenByCopies(a *App) (most appQuota) {
	count := func(l hostapi.Limits, image hostapi.Image, copies int) {
		most.CPU, most.Memory = max(most.CPU, l.CPU*float64(copies)), max(most.Memory, l.Memory*int64(copies))
		most.Disk = max(most.Disk, (l.Disk+image.Space())*int64(copies))
	}
	count(a.Limits, a.Image, a.Backs)
	if a.revision == 0 { // what is left with its name belongs to an earlier app
		return most
	}
	if r := c.releases[a.ID]; r != nil && r.Version >= a.First {
		count(r.Limits, r.Image, a.Backs)
	}
	copies := map[int]int{} // by version
	for _, p := range c.ofApp[a.ID] {
		if !p.Front && !a.disowns(p) {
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
func (c *catalog) checkQuota(limit appQuota, a *App) error {
	apps := c.ofAccount[a.Account]
	others := slices.DeleteFunc(slices.Clone(apps), func(other *App) bool { return other.ID == a.ID })
	before, after := c.taken(a.Account, apps), c.taken(a.Account, append(others, a))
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
		if c.keptBytes(a.Account, apps) > 0 {
			what += `; the volumes of stopped apps count, see "palisade app volume ls"`
		}
	default:
		return nil
	}
	return httpapi.Refuse(wire.CodeConflict, "the account would have %s", what)
}

// withinQuota returns the ops that write the app of a customer, or an error if the app exceeds the quota. The ops fail if the app or the
// quota has changed meanwhile, or, for a new app, if any customer has created one.
func (s *service) withinQuota(v *fsm.View, a *App) ([]fsm.Op, error) {
	q, c := readQuota(v, a.Account, s.node.Now()), readCatalog(v)
	created, known := v.Object(kindCreated, createdID)
	if q.revision == 0 || !known {
		return nil, errNoQuota()
	}
	ops := []fsm.Op{feature.PutObject(kindApp, a.ID, a, a.revision), q.put(a.Account)}
	if a.revision == 0 {
		if c.apps[a.ID] != nil {
			return nil, problem(&fsm.Error{Code: fsm.CodeRevision})
		}
		ops = append(ops, feature.PutObject(kindCreated, createdID, map[string]uint64{"replaces": created.Revision}, created.Revision))
	}
	return ops, cmp.Or(c.checkQuota(q.appQuota, a), c.checkEndingCopies(q.appQuota, a))
}

func (s *service) proposeWithinQuota(ctx context.Context, f httpapi.Fleet, in httpapi.WriteInput, a *App) (fsm.Result, error) {
	ops, err := s.withinQuota(f.View(), a)
	if err != nil {
		return fsm.Result{}, err
	}
	return proposeAll(ctx, f, in, ops)
}

func errNoQuota() error {
	return httpapi.Refuse(wire.CodeForbidden, "the account has no quota for apps; ask the hoster for one")
}

// appQuotaStatus is the body of GET /v1/app-quota.
type appQuotaStatus struct {
	Account string   `json:"account"`
	Limit   appQuota `json:"limit" doc:"What the account may run with its own token. Staff may give it more"`
	Taken   appQuota `json:"taken"`
}

type quotaInput struct {
	Account string `query:"account" maxLength:"255" doc:"Customers may leave it out"`
}

func (s *service) showQuota(ctx context.Context, f httpapi.Fleet, in *quotaInput) (*feature.Output[appQuotaStatus], error) {
	account, err := askedAccount(ctx, f, in.Account)
	if err != nil {
		return nil, err
	}
	if account == "" {
		return nil, httpapi.RefuseField("query.account", "", "is missing")
	}
	v := f.View()
	c := readCatalog(v)
	out := appQuotaStatus{account, readQuota(v, account, s.node.Now()).appQuota, c.taken(account, c.ofAccount[account])}
	return &feature.Output[appQuotaStatus]{Body: out}, nil
}

type setQuotaInput struct {
	httpapi.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"The account"`
	Body appQuota
}

func (s *service) setQuota(ctx context.Context, f httpapi.Fleet, in *setQuotaInput) (*stopOutput, error) {
	if _, known := f.View().Object(kindCreated, createdID); !known {
		if _, err := s.node.Commit(ctx, f.Caller(ctx), feature.PutObject(kindCreated, createdID, struct{}{}, 0)); err != nil {
			return nil, problem(err)
		}
	}
	q := readQuota(f.View(), in.ID, s.node.Now())
	q.appQuota, q.revision = in.Body, 0 // unconditional, so that a busy customer can't keep an admin from lowering the quota
	res, err := f.Propose(ctx, in.WriteInput, q.put(in.ID), httpapi.Fields{})
	if err != nil {
		return nil, err
	}
	return &stopOutput{httpapi.Wrote(res, 0)}, nil
}
