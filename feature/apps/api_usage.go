package apps

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
)

// askUsage asks the leader for the usage of a month that it has not committed to the replicated state yet.
const askUsage fsm.Question[string, []UsedThere] = "app_usage"

// answer answers askUsage.
func (c *counter) answer(_ context.Context, month string) *[]UsedThere {
	c.lock.Lock()
	defer c.lock.Unlock()
	all := []UsedThere{}
	for of, usage := range c.pending {
		for _, e := range slices.Concat(usage.tried, usage.entries) {
			if of.month == month {
				all = append(all, UsedThere{e.App, e.Account, of.host, usage.name, usage.owner, e.Usage})
			}
		}
	}
	return &all
}

// usageIn returns what was used in a month, including what the leader has not committed yet.
func usageIn(ctx context.Context, f httpapi.Fleet, month string) []UsedThere {
	all := []UsedThere{}
	for o := range f.View().Objects(state.KindUsage) {
		rest, ok := strings.CutPrefix(o.ID, month+".")
		if !ok { // of another month: skipped without decoding it, because there can be thousands
			continue
		}
		host, _, _ := strings.Cut(rest, ".")
		l, _ := feature.ReadObject[state.Ledger](o)
		for _, e := range l.Entries {
			all = append(all, UsedThere{e.App, e.Account, host, l.Name, l.Owner, e.Usage})
		}
	}
	leader := f.Leader()
	if leader == "" {
		return all
	}
	pending, err := httpapi.AskOne(ctx, f, askUsage, month, leader)
	if err != nil || pending == nil { // the committed usage is useful even without the last hour
		return all
	}
	for _, u := range *pending {
		i := slices.IndexFunc(all, func(other UsedThere) bool {
			return other.Host == u.Host && other.App == u.App && other.Account == u.Account
		})
		if i < 0 {
			all = append(all, u)
			continue
		}
		all[i].Add(u.Usage)
	}
	return all
}

func (s *service) month() string { return monthOf(s.node.Now()) }

// sum adds up the chosen usage. It returns nil if there is none.
func sum(all []UsedThere, chosen func(*UsedThere) bool) *hostapi.Usage {
	var total hostapi.Usage
	for i := range all {
		if chosen(&all[i]) {
			total.Add(all[i].Usage)
		}
	}
	if total == (hostapi.Usage{}) {
		return nil
	}
	return &total
}

type usageInput struct {
	Month   string `query:"month" maxLength:"7" doc:"Such as 2026-12, in UTC; by default the present one. 13 months are kept"`
	Account string `query:"account" maxLength:"255" doc:"Only apps of this account"`
}

var aMonth = regexp.MustCompile(`^\d{4}-(0[1-9]|1[0-2])$`)

func (s *service) showUsage(ctx context.Context, f httpapi.Fleet, in *usageInput) (*feature.Output[UsageList], error) {
	out := UsageList{Month: cmp.Or(in.Month, s.month())}
	if !aMonth.MatchString(out.Month) {
		return nil, httpapi.RefuseField("query.month", in.Month, "is not a month, such as 2026-12")
	}
	account, err := askedAccount(ctx, f, in.Account)
	if err != nil {
		return nil, err
	}
	out.Items = slices.DeleteFunc(usageIn(ctx, f, out.Month), func(u UsedThere) bool { return account != "" && u.Account != account })
	slices.SortFunc(out.Items, func(a, b UsedThere) int {
		return cmp.Or(strings.Compare(a.Account, b.Account), strings.Compare(a.App, b.App), strings.Compare(a.Host, b.Host))
	})
	if f.Customer(ctx) != "" {
		out.Items = withoutHosts(out.Items)
	}
	return &feature.Output[UsageList]{Body: out}, nil
}

// ownUsage tells the owner of a host what ran there. It leaves out the accounts that the apps belong to: they are not the host owner's
// business.
func (s *service) ownUsage(ctx context.Context, f httpapi.Fleet, _ *struct{}, w http.ResponseWriter, _ *http.Request) error {
	host, err := caller(ctx, f)
	if err != nil {
		return err
	}
	out := hostapi.HostUsage{Month: s.month(), Apps: []hostapi.AppUsage{}}
	for _, u := range usageIn(ctx, f, out.Month) {
		if u.Host != host {
			continue
		}
		i := slices.IndexFunc(out.Apps, func(other hostapi.AppUsage) bool { return other.App == u.App })
		if i < 0 {
			i = len(out.Apps)
			out.Apps = append(out.Apps, hostapi.AppUsage{App: u.App})
		}
		out.Apps[i].Add(u.Usage)
	}
	slices.SortFunc(out.Apps, func(a, b hostapi.AppUsage) int { return strings.Compare(a.App, b.App) })
	return write(w, out)
}
