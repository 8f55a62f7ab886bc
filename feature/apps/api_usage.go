package apps

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/metering"
	"github.com/palisade/palisade/httpapi/api"
)

func (s *service) month() string { return metering.MonthOf(s.node.Now()) }

// sum adds up the chosen usage. It returns nil if there is none.
func sum(all []apitypes.UsedThere, chosen func(*apitypes.UsedThere) bool) *hostapi.Usage {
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

func (s *service) showUsage(ctx context.Context, f api.Fleet, in *usageInput) (*feature.Output[apitypes.UsageList], error) {
	out := apitypes.UsageList{Month: cmp.Or(in.Month, s.month())}
	if !aMonth.MatchString(out.Month) {
		return nil, api.RefuseField("query.month", in.Month, "is not a month, such as 2026-12")
	}
	account, err := askedAccount(ctx, f, in.Account)
	if err != nil {
		return nil, err
	}
	out.Items = metering.Read(ctx, f, metering.Query{Month: out.Month, Account: account})
	slices.SortFunc(out.Items, func(a, b apitypes.UsedThere) int {
		return cmp.Or(strings.Compare(a.Account, b.Account), strings.Compare(a.App, b.App), strings.Compare(a.Host, b.Host))
	})
	if f.Customer(ctx) != "" {
		out.Items = withoutHosts(out.Items)
	}
	return &feature.Output[apitypes.UsageList]{Body: out}, nil
}

// ownUsage tells the owner of a host what ran there. It leaves out the accounts that the apps belong to: they are not the host owner's
// business.
func (s *service) ownUsage(ctx context.Context, f api.Fleet, _ *struct{}, w http.ResponseWriter, _ *http.Request) error {
	host, err := caller(ctx, f)
	if err != nil {
		return err
	}
	out := hostapi.HostUsage{Month: s.month(), Apps: []hostapi.AppUsage{}}
	for _, u := range metering.Read(ctx, f, metering.Query{Month: out.Month, Host: host}) {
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
