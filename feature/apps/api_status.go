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
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi"
)

// AppList is the body of GET /v1/apps.
type AppList struct {
	Items []AppStatus `json:"items" nullable:"false"`
}

// AppStatus is an app, and how it runs now.
type AppStatus struct {
	Name    string `json:"name"`
	Account string `json:"account,omitempty"`
	State   string `json:"state" enum:"starting,running,failed,blocked" doc:"running: visitors get answers, maybe from too few copies"`
	Reason  string `json:"reason,omitempty" doc:"Why it does not run, or not as it should"`
	// Addresses are URLs. All of them lead to the same copies.
	Addresses []string             `json:"addresses" nullable:"false" doc:"Where visitors reach it"`
	Domains   []AppDomain          `json:"domains,omitempty" doc:"Its host names. The first one is below the fleet's domain"`
	Failed    *state.FailedVersion `json:"failed,omitempty" doc:"A newer version that did not start, so the app went back to this one"`
	Fronts    int                  `json:"fronts" doc:"How many fronts it should have"`
	Backs     int                  `json:"backs" doc:"How many copies should run"`
	Image     string               `json:"image" doc:"Digest of the container image"`
	Version   int                  `json:"version" doc:"Grows with each change that needs new containers"`
	Port      uint16               `json:"port" doc:"Where it listens in its container"`
	Limits    hostapi.Limits       `json:"limits" doc:"Limits of each copy"`
	Variables []string             `json:"variables,omitempty" doc:"Names of its environment variables"`
	Places    []AppPlace           `json:"places" nullable:"false"`
	Usage     *hostapi.Usage       `json:"usage,omitempty" doc:"What it has used in this month (UTC). Only in the answer of GET /v1/apps/{name}"`

	Serving []int        `json:"serving" nullable:"false" doc:"The versions that have proven to work and get visitors now, as the fronts report"`
	Earlier []AppVersion `json:"earlier_versions,omitempty" doc:"Versions to which it can be rolled back, the newest first"`
	Health  string       `json:"health" doc:"auto, port, or a path"`
	Timeout int          `json:"timeout" doc:"Seconds that it may take to begin an answer"`
	Sticky  bool         `json:"sticky,omitempty" doc:"A cookie keeps each visitor with one copy"`
	Links   []appLink    `json:"links,omitempty" doc:"VMs that it reaches. Only in the answer of GET /v1/apps/{name}"`

	Worker  bool            `json:"worker,omitempty" doc:"It has no port and no visitors"`
	Command []string        `json:"command,omitempty" doc:"What it runs in place of the image's ENTRYPOINT and CMD"`
	Tasks   []state.AppTask `json:"tasks,omitempty" doc:"Its last tasks, oldest first"`
	Volume  *appVolume      `json:"volume,omitempty"`

	OwnHosts    bool `json:"own_hosts,omitempty" doc:"It is kept to the hoster's own hosts"`
	StopTimeout int  `json:"stop_timeout,omitempty" doc:"Seconds that a copy has to end; missing for the default of 30"`
}

// AppVersion is a version of an app that has worked.
type AppVersion struct {
	Version int       `json:"version"`
	Image   string    `json:"image"`
	Since   time.Time `json:"since,omitzero"`
}

// AppPlace is an app on one host.
type AppPlace struct {
	ID       string       `json:"id"`
	Host     string       `json:"host"`
	HostName string       `json:"host_name,omitempty"`
	Role     string       `json:"role" enum:"back,front"`
	State    string       `json:"state" enum:"waiting,starting,fetching,running,failed,paused,silent,ending" doc:"waiting: its host has not reported it yet"`
	Reason   string       `json:"reason,omitempty"`
	Version  int          `json:"version,omitempty" doc:"Version of the app that a back runs"`
	Used     hostapi.Used `json:"used" doc:"What it uses, as its host reports"`
}

func (s *service) listApps(ctx context.Context, f httpapi.Fleet, _ *struct{}) (*feature.Output[AppList], error) {
	p, leader := s.present(ctx), askLeader(ctx, f)
	out := AppList{Items: []AppStatus{}}
	for _, name := range slices.Sorted(maps.Keys(p.Apps)) {
		if a := p.Apps[name]; mayUse(ctx, f, a.Account) {
			out.Items = append(out.Items, s.statusFor(ctx, f, p, a, leader))
		}
	}
	return &feature.Output[AppList]{Body: out}, nil
}

func (s *service) showApp(ctx context.Context, f httpapi.Fleet, in *appInput) (*feature.Output[AppStatus], error) {
	p := s.present(ctx)
	a := p.Apps[in.Name]
	if a == nil || !mayUse(ctx, f, a.Account) {
		return nil, errNoApp(in.Name)
	}
	out := s.statusFor(ctx, f, p, a, askLeader(ctx, f))
	out.Links = s.linksOf(ctx, f, p, a)
	out.Usage = sum(usageIn(ctx, f, s.month()), func(u *UsedThere) bool { return u.App == a.ID && u.Account == a.Account })
	return &feature.Output[AppStatus]{Body: out}, nil
}

// leaderAnswer has what only the leader knows.
type leaderAnswer struct {
	short map[string]string // why apps have fewer places than they should
	waits map[string]string // see askWaits
}

// askLeader returns what only the leader knows. If the leader does not answer, the result is empty, because the status of an app is useful
// without it.
func askLeader(ctx context.Context, f httpapi.Fleet) (answer leaderAnswer) {
	leader := f.Leader()
	if leader == "" {
		return answer
	}
	if all, err := httpapi.AskOne(ctx, f, askReasons, struct{}{}, leader); err == nil && all != nil {
		answer.short = *all
	}
	if all, err := httpapi.AskOne(ctx, f, askWaits, struct{}{}, leader); err == nil && all != nil {
		answer.waits = *all
	}
	return answer
}

func (s *service) status(p *snapshot, a *state.App, leader leaderAnswer) AppStatus {
	out := AppStatus{
		Name: a.ID, Account: a.Account, State: "starting", Addresses: []string{}, Fronts: p.frontsOf(a), Backs: a.Backs, Image: a.Image.Digest,
		Version: a.Version, Port: a.Port, Limits: a.Limits, Variables: a.Variables, Places: []AppPlace{}, Reason: leader.short[a.ID],
		Domains: p.appDomains(a, leader.waits), Failed: a.Failed, Serving: []int{}, Earlier: versionsOf(p.Earlier(a)),
		Health: cmp.Or(a.Health, hostapi.HealthPort), Timeout: int(hostapi.TimeoutOf(a.Timeout).Seconds()), Sticky: a.Sticky,
		Worker: a.Worker, Command: a.Command, Volume: volumeStatus(p.Catalog, a), StopTimeout: a.StopTimeout, OwnHosts: a.OwnHosts,
	}
	serves, failed := false, ""
	for _, place := range p.OfApp[a.ID] {
		if a.Disowns(place) {
			continue
		}
		shown := p.show(place)
		out.Places = append(out.Places, shown)
		if shown.State == string(hostapi.Failed) && failed == "" {
			failed = fmt.Sprintf("%s on host %s: %s", state.RoleOf(place.Front), place.Host, shown.Reason)
		}
		if !place.Front || !p.runs(place) {
			continue
		}
		if a.Sticky && a.Backs > 1 && p.lastReport(place).Level == 0 {
			out.Reason = cmp.Or(out.Reason, "a front runs an earlier version of Palisade, which does not keep visitors with one copy")
		}
		for _, at := range p.Hosts[place.Host].Addresses() {
			if !a.Worker {
				out.Addresses = append(out.Addresses, "http://"+net.JoinHostPort(at.String(), strconv.Itoa(int(a.Listen)))+"/")
			}
		}
		for _, b := range p.lastReport(place).Backs {
			if back := p.Places[b.ID]; b.Up && !b.Drain && back != nil && !back.Trial && p.runs(back) && !a.Disowns(back) {
				serves, out.Serving = true, append(out.Serving, back.Version)
			}
		}
	}
	if r := p.Releases[a.ID]; r == nil || r.Version != a.Version { // not serving until stored as the release: no rollback to it before that
		out.Serving = slices.DeleteFunc(out.Serving, func(version int) bool { return version == a.Version })
	}
	slices.Sort(out.Serving)
	out.Serving = slices.Compact(out.Serving)
	slices.SortFunc(out.Places, func(x, y AppPlace) int { return strings.Compare(y.Role+y.ID, x.Role+x.ID) }) // fronts first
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
		out.Reason = text(a.Failed, a.Version)
	}
	switch blocked := p.Stopped[a.Account]; {
	case blocked != nil:
		out.State, out.Reason = "blocked", fmt.Sprintf("the account %s is blocked: %s", a.Account, blocked.Reason)
	case serves: // even while a new version starts, or fails
		out.State, out.Reason = "running", cmp.Or(out.Reason, failed)
	case failed != "":
		out.State, out.Reason = "failed", failed
	}
	p.addTasks(&out, a)
	return out
}

func (p *snapshot) show(place *state.Place) AppPlace {
	_, known := p.contacts[place.Host].Places[place.ID]
	report := p.lastReport(place)
	out := AppPlace{ID: place.ID, Host: place.Host, Role: state.RoleOf(place.Front), State: string(report.State),
		Reason: report.Reason, Version: place.Version, Used: report.Used}
	if h := p.Hosts[place.Host]; h != nil {
		out.HostName = h.Name
	}
	switch {
	case !p.heard(place.Host):
		out.State = "silent"
	case !place.Drain.IsZero():
		out.State = "ending"
	case !known:
		out.State = "waiting"
	case place.Trial && p.works(place):
		out.Reason = cmp.Or(out.Reason, fmt.Sprintf("it gets visitors once it has been healthy for %v", stableAfter))
	}
	return out
}
