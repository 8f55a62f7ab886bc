package apps

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/scheduler"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// The functions in this file restrict a customer, a caller with the token of an account, to that account's resources. Staff may do
// everything.

const (
	maxUploads         = 30 // of a customer within imagestore.UnusedFor
	maxCustomerDomains = 20 // of one app
)

// mayUse reports whether the caller may see and change what an account has.
func mayUse(ctx context.Context, f api.Fleet, account string) bool {
	return f.Customer(ctx) == "" || f.Customer(ctx) == account
}

// callersCatalog returns a catalog with at least all that the caller may list. Each item must still pass mayUse.
func callersCatalog(ctx context.Context, f api.Fleet) *state.Catalog {
	if customer := f.Customer(ctx); customer != "" {
		return state.ReadAccount(f.View(), customer)
	}
	return state.ReadAll(f.View())
}

// askedAccount returns the account that a request is about: for a customer his own.
func askedAccount(ctx context.Context, f api.Fleet, asked string) (string, error) {
	if asked != "" && !mayUse(ctx, f, asked) {
		return "", api.Refuse(wire.CodeForbidden, "this token is for the account %s", f.Customer(ctx))
	}
	return cmp.Or(asked, f.Customer(ctx)), nil
}

// admitChange refuses what a customer may not ask for, and sets the customer's account in the request. a is nil for a new app.
func (s *service) admitChange(v *fsm.View, account string, in *putAppInput, a *state.App, withImage bool) error {
	name, b := in.Name, &in.Body
	c := state.ReadApps(v, name)
	taken := a != nil && a.Account != account
	if a == nil {
		inDNS := slices.ContainsFunc(c.DomainsOf[name], func(d *state.Domain) bool { return d.Account != account })
		taken = inDNS || c.RestsFor(name, account) != nil || slices.Contains(s.cfg.ReservedNames, name) && c.Ended[name] == nil
	}
	switch {
	case b.Account != nil && *b.Account != account:
		return api.Refuse(wire.CodeForbidden, "this token is for the account %s", account)
	case b.Listen != 0 && (taken || a == nil || b.Listen != a.Listen):
		return api.Refuse(wire.CodeForbidden, "the fleet chooses the port for visitors; leave it out")
	case b.Image != "" && !hasImage(state.ReadAccount(v, account), account, b.Image) &&
		!slices.ContainsFunc(readQuota(v, account, s.node.Now()).Uploads, func(u state.Upload) bool { return u.Digest == b.Image }):
		return errNotStored(b.Image)
	case taken && !withImage:
		return errNeedsImage(name)
	case taken: // names are a part of host names, so all accounts share them
		return errNameTaken(name, account, b.Worker)
	}
	b.Account = &account
	return nil
}

// errNameTaken suggests a name that other accounts are unlikely to want.
func errNameTaken(name, account string, worker bool) error {
	own := strings.Join(append(regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(account), -1), name), "-")
	if own == name || !state.AppName.MatchString(own) {
		own = "PREFIX-" + name
	}
	advice := "--name " + own
	if worker {
		advice += fmt.Sprintf(". With --connect %[1]s=%[2]s:PORT, your apps still reach it as %[1]s", name, own)
	}
	return api.Refuse(wire.CodeConflict, "the name %s is taken, because all accounts share the names of apps; add your own prefix: %s",
		api.Echo(name), advice)
}

// hasImage reports whether an app of an account runs an image, or can be rolled back to it.
func hasImage(c *state.Catalog, account, digest string) bool {
	return slices.ContainsFunc(c.OfAccount[account], func(a *state.App) bool {
		return a.Image.Digest == digest || slices.ContainsFunc(c.Earlier(a), func(r *state.Release) bool { return r.Image.Digest == digest })
	})
}

// admitUpload keeps a customer from filling the disks of nodes. The caller must call done unless there is an error. Saves have a
// budget of their own, so that they never stand in the way of a restore.
func (s *service) admitUpload(v *fsm.View, account string, save bool) (done func(), err error) {
	q, c := readQuota(v, account, s.node.Now()), state.ReadAccount(v, account)
	q.Uploads = slices.DeleteFunc(q.Uploads, func(u state.Upload) bool { return u.Save != save })
	unused := int64(0)
	for _, u := range q.Uploads {
		if !hasImage(c, account, u.Digest) {
			unused += u.Size
		}
	}
	usedUp := len(q.Uploads) >= maxUploads || unused >= q.Disk
	switch {
	case q.Stored == nil:
		return nil, errNoQuota()
	case usedUp && save:
		return nil, api.Refuse(wire.CodeConflict, "the account has saved as much as it may in an hour")
	case usedUp:
		return nil, api.Refuse(wire.CodeConflict, "the account has uploaded as much as it may in an hour")
	}
	if _, busy := s.uploading.LoadOrStore(account, true); busy {
		return nil, api.Refuse(wire.CodeConflict, "another upload of the account is not finished yet")
	}
	return func() { s.uploading.Delete(account) }, nil
}

// noteUpload lets a customer use an image that he has uploaded.
func (s *service) noteUpload(ctx context.Context, f api.Fleet, image hostapi.Image, save bool) error {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return err
	}
	q := readQuota(v, f.Customer(ctx), s.node.Now())
	q.Uploads = slices.DeleteFunc(q.Uploads, func(u state.Upload) bool { return u.Digest == image.Digest })
	q.Uploads = append(q.Uploads, state.Upload{Digest: image.Digest, Size: image.Size, At: s.node.Now(), Save: save})
	_, err = s.node.Commit(ctx, f.Caller(ctx), q.Put(f.Customer(ctx)))
	return problem(err)
}

// noteSaved lets a customer's save count with the real size of its archive.
func (s *service) noteSaved(ctx context.Context, account, job string, size int64) {
	q := readQuota(s.node.View(), account, s.node.Now())
	i := slices.IndexFunc(q.Uploads, func(u state.Upload) bool { return u.Digest == job })
	if i < 0 {
		return
	}
	q.Uploads[i].Size = min(q.Uploads[i].Size, size)
	if _, err := s.node.Commit(ctx, "node:"+s.node.ID, q.Put(account)); err != nil {
		s.node.Log.Info("a save counts with the full size of its volume", "account", account, "error", err)
	}
}

// admitDomain refuses a host name that a customer may not add to an app. A name can be taken from another account only if that account has
// not proven it, and DNS already leads to the customer's app. So nobody can squat on a name by adding it first, or again and again.
func (s *service) admitDomain(ctx context.Context, c *state.Catalog, a *state.App, name string) error {
	previous := c.Domains[name]
	switch {
	case (previous == nil || previous.App != a.ID) && len(c.DomainsOf[a.ID]) >= maxCustomerDomains:
		return api.Refuse(wire.CodeConflict, "an app can have %d host names; remove one first", maxCustomerDomains)
	case previous == nil || c.AccountOf(previous) == a.Account:
		return nil
	case !previous.Proven.IsZero() || !previous.Free.IsZero():
		return api.Refuse(wire.CodeConflict, "%s is taken; ask the hoster if it is yours", name)
	case (&domain.Resolver{Server: s.cfg.Resolver}).Leads(ctx, name, c.OwnName(a)) != nil:
		return api.Refuse(wire.CodeConflict, "set this DNS record first: %s. CNAME %s.", name, c.OwnName(a))
	}
	return nil
}

// noRoom is what a customer is told in place of what the hosts lack.
const noRoom = "the fleet has too few app hosts that can run it now; ask for less, try --stop-first for a new version, or ask the hoster"

// shownToCustomers reports whether a reason of the scheduler says nothing about hosts and other apps.
func shownToCustomers(reason string) bool {
	switch reason {
	case "", scheduler.VolumeLost, scheduler.VolumeMoving, scheduler.VolumePaused, scheduler.CopyAwaited:
		return true
	}
	return strings.HasPrefix(reason, scheduler.OldVersion+scheduler.CopyFailed)
}

// statusFor returns the status of an app as the caller may see it. A customer learns nothing about hosts, other apps and blocks.
func (s *service) statusFor(ctx context.Context, f api.Fleet, p *live.Snapshot, a *state.App, leader leaderAnswer) apitypes.AppStatus {
	if f.Customer(ctx) == "" {
		return s.status(p, a, leader)
	}
	if !shownToCustomers(leader.short[a.ID]) {
		leader.short = map[string]string{a.ID: noRoom}
	}
	if a.Failed != nil && a.Failed.Place == "" && !strings.HasPrefix(a.Failed.Reason, scheduler.CopyFailed) {
		shown := *a
		shown.Failed = &state.FailedVersion{Version: a.Failed.Version, Reason: noRoom, At: a.Failed.At}
		a = &shown
	}
	out := s.status(p, a, leader)
	for i := range out.Places {
		out.Reason = strings.ReplaceAll(out.Reason, " host "+p.HostName(out.Places[i].Host)+":", " host:")
		out.Places[i].Host, out.Places[i].HostName = "", ""
		switch {
		case out.Places[i].Role == state.EntryHost: // it serves other apps, too
			out.Reason, out.Places[i].Reason = strings.TrimSuffix(out.Reason, out.Places[i].Reason), ""
		case out.Places[i].State == "blocked":
			out.Places[i].Reason = ""
		case out.Places[i].State == string(hostapi.Paused) && (out.Volume == nil || out.Volume.Job == ""):
			out.Places[i].Reason = "" // it may have the limits that the host's owner has set
		}
	}
	if out.Reason == "entry host: " || out.State == "down" && p.EntryOutage(a) != "" {
		out.Reason = "an entry host does not work"
	}
	if out.State == "blocked" {
		out.Reason = "the account is blocked"
	}
	return out
}

// withoutHosts adds up the usage of each app. The items must be of one account, and sorted by app.
func withoutHosts(items []apitypes.UsedThere) []apitypes.UsedThere {
	sums := []apitypes.UsedThere{}
	for _, u := range items {
		if len(sums) == 0 || sums[len(sums)-1].App != u.App {
			sums = append(sums, apitypes.UsedThere{App: u.App, Account: u.Account})
		}
		sums[len(sums)-1].Add(u.Usage)
	}
	return sums
}
