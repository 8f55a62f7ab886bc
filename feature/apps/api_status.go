package apps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/certs"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/metering"
	"github.com/palisade/palisade/feature/apps/internal/scheduler"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

func (s *service) listApps(ctx context.Context, f api.Fleet, _ *struct{}) (*feature.Output[apitypes.AppList], error) {
	p := s.contacts.Snapshot(ctx, callersCatalog(ctx, f))
	leader := askLeader(ctx, f, p.Catalog)
	out := apitypes.AppList{Items: []apitypes.AppStatus{}}
	for _, name := range slices.Sorted(maps.Keys(p.Apps)) {
		if a := p.Apps[name]; mayUse(ctx, f, a.Account) {
			out.Items = append(out.Items, s.statusFor(ctx, f, p, a, leader))
		}
	}
	return &feature.Output[apitypes.AppList]{Body: out}, nil
}

func (s *service) showApp(ctx context.Context, f api.Fleet, in *appInput) (*feature.Output[apitypes.AppStatus], error) {
	v := f.View()
	stored, _ := state.Apps.Get(v, in.Name)
	c := state.ReadApps(v, append(stored.LinkedWorkers(), in.Name)...)
	a := c.Apps[in.Name]
	if a == nil || !mayUse(ctx, f, a.Account) {
		return nil, apitypes.ErrNoApp(in.Name)
	}
	p := s.contacts.Snapshot(ctx, c)
	out := s.statusFor(ctx, f, p, a, askLeader(ctx, f, c))
	out.Links = s.linksOf(ctx, f, p, a)
	used := metering.Read(ctx, f, metering.Query{Month: s.month(), App: a.ID})
	out.Usage = sum(used, func(u *apitypes.UsedThere) bool { return u.Account == a.Account })
	return &feature.Output[apitypes.AppStatus]{Body: out}, nil
}

// leaderAnswer has what only the leader knows.
type leaderAnswer struct {
	short map[string]string // why apps have fewer places than they should
	waits map[string]string // see certs.AskWaits
}

// askLeader returns what only the leader knows about the apps of a catalog. If the leader does not answer, the result is empty, because
// the status of an app is useful without it.
func askLeader(ctx context.Context, f api.Fleet, c *state.Catalog) (answer leaderAnswer) {
	leader := f.Leader()
	if leader == "" || len(c.Apps) == 0 {
		return answer
	}
	const maxNames = fsm.MaxQuestionBytes / 512 // a host name has up to 253 bytes
	var apps scheduler.Query
	var domains certs.Query
	if names := c.HostNames(); max(len(c.Apps), len(names)) <= maxNames {
		apps.Apps, domains.Names = slices.Collect(maps.Keys(c.Apps)), names
	}
	if all, err := api.AskOne(ctx, f, scheduler.AskReasons, apps, leader); err == nil && all != nil {
		answer.short = *all
	}
	if all, err := api.AskOne(ctx, f, certs.AskWaits, domains, leader); err == nil && all != nil {
		answer.waits = *all
	}
	return answer
}

func (s *service) status(p *live.Snapshot, a *state.App, leader leaderAnswer) apitypes.AppStatus {
	out := apitypes.AppStatus{
		Name: a.ID, Account: a.Account, State: "starting", Addresses: []string{}, Fronts: p.FrontsOf(a), Backs: a.Backs, Image: a.Image.Digest,
		Version: a.Version, Port: a.Port, Limits: a.Limits, Variables: a.Variables, Places: []apitypes.AppPlace{}, Reason: leader.short[a.ID],
		Domains: certs.Status(p, a, leader.waits), Failed: a.Failed, Serving: []int{}, Earlier: versionsOf(p.Earlier(a)),
		Health: a.HealthCheck(), Timeout: int(hostapi.TimeoutOf(a.Timeout).Seconds()), Sticky: a.Sticky,
		Worker: a.Worker, Command: a.Command, Volume: volumeStatus(p, a), StopTimeout: a.StopTimeout, OwnHosts: a.OwnHosts,
		Args: a.Args, VolumeFolders: a.Folders, Files: a.FilePaths(),
	}
	present := a.Release(p.Now)
	out.ImageSource, out.Changes = a.ImageSource, present.Changes(p.Earlier(a))
	if place := p.Places[p.VolumeOf(a).Place]; a.Hidden != nil && (place == nil || place.Merge == nil) {
		out.Warnings = []apitypes.AppWarning{hiddenWarning(a.Hidden)}
	}
	serves, failed := false, ""
	for _, place := range p.OfApp[a.ID] {
		if a.Disowns(place) {
			continue
		}
		shown := show(p, place)
		if p.Contacts[place.Host].TooOld() {
			shown.Reason = strings.TrimSuffix("its host must be upgraded; "+shown.Reason, "; ")
		}
		out.Places = append(out.Places, shown)
		if shown.State == string(hostapi.Failed) && failed == "" {
			failed = fmt.Sprintf("%s %s: %s", state.RoleName(place.Front), p.HostName(place.Host), shown.Reason)
		}
		if !place.Front || !p.Runs(place) {
			continue
		}
		for _, at := range p.Hosts[place.Host].Addresses() {
			if !a.Worker {
				out.Addresses = append(out.Addresses, "http://"+net.JoinHostPort(at.String(), strconv.Itoa(int(a.Listen)))+"/")
			}
		}
		for _, b := range p.LastReport(place).Backs {
			if back := p.Places[b.ID]; b.Up && !b.Drain && back != nil && !back.Trial && p.Runs(back) && !a.Disowns(back) {
				serves, out.Serving = true, append(out.Serving, back.Version)
			}
		}
	}
	if r := p.Releases[a.ID]; r == nil || r.Version != a.Version { // not serving until stored as the release: no rollback to it before that
		out.Serving = slices.DeleteFunc(out.Serving, func(version int) bool { return version == a.Version })
	}
	slices.Sort(out.Serving)
	out.Serving = slices.Compact(out.Serving)
	slices.SortFunc(out.Places, func(x, y apitypes.AppPlace) int { return strings.Compare(y.Role+y.ID, x.Role+x.ID) }) // fronts first
	slices.Sort(out.Addresses)
	var secure []string
	for _, d := range out.Domains {
		if d.State == "ready" {
			secure = append(secure, "https://"+d.Name+"/")
		}
	}
	if len(secure) > 0 {
		out.Addresses = secure
	}
	if a.Failed != nil && out.Reason == "" {
		out.Reason = apitypes.FailureText(a.Failed, a.Version)
	}
	switch blocked := p.Stopped[a.Account]; {
	case blocked != nil:
		out.State, out.Reason = "blocked", fmt.Sprintf("the account %s is blocked: %s", a.Account, blocked.Reason)
	case serves: // even while a new version starts, or fails
		out.State, out.Reason = "running", cmp.Or(out.Reason, failed)
	case failed != "":
		out.State, out.Reason = "failed", failed
	case p.EntryOutage(a) != "":
		out.State, out.Reason = "down", p.EntryOutage(a)
	case p.AppHostsSilent(a):
		out.State, out.Reason = "down", cmp.Or(out.Reason, "its app hosts are unreachable")
	}
	addTasks(p, &out, a)
	return out
}

func show(p *live.Snapshot, place *state.Placement) apitypes.AppPlace {
	_, known := p.Contacts[place.Host].Places[place.ID]
	report := p.LastReport(place)
	out := apitypes.AppPlace{ID: place.ID, Host: place.Host, Role: state.RoleOf(place.Front), State: string(report.State),
		Reason: report.Reason, Version: place.Version, Used: report.Used}
	if h := p.Hosts[place.Host]; h != nil {
		out.HostName = h.Name
	}
	switch {
	case !p.Heard(place.Host):
		out.State = "silent"
	case !place.Drain.IsZero():
		out.State = "ending"
	case !known:
		out.State = "waiting"
	case report.Suspended && p.Apps[place.App] != nil && p.Stopped[p.Apps[place.App].Account] != nil:
		out.State = "blocked"
	case place.Trial && p.Works(place):
		out.Reason = cmp.Or(out.Reason, fmt.Sprintf("it gets visitors once it has been healthy for %v", live.StableAfter))
	}
	return out
}
