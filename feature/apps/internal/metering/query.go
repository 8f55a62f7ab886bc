package metering

import (
	"context"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
)

// AskUsage asks the leader for the usage of a month that it has not committed to the replicated state yet.
const AskUsage fsm.Question[string, []apitypes.UsedThere] = "app_usage"

// Answer answers AskUsage.
func (c *Counter) Answer(_ context.Context, month string) *[]apitypes.UsedThere {
	c.lock.Lock()
	defer c.lock.Unlock()
	all := []apitypes.UsedThere{}
	for of, usage := range c.pending {
		for _, e := range slices.Concat(usage.tried, usage.entries) {
			if of.month == month {
				all = append(all, apitypes.UsedThere{App: e.App, Account: e.Account, Host: of.host, HostName: usage.name, Owner: usage.owner,
					Usage: e.Usage})
			}
		}
	}
	return &all
}

// Month returns what was used in a month, including what the leader has not committed yet.
func Month(ctx context.Context, f httpapi.Fleet, month string) []apitypes.UsedThere {
	all := []apitypes.UsedThere{}
	for o := range state.Ledgers.Objects(f.View()) {
		rest, ok := strings.CutPrefix(o.ID, month+".")
		if !ok { // of another month: skipped without decoding it, because there can be thousands
			continue
		}
		host, _, _ := strings.Cut(rest, ".")
		l, _ := state.Ledgers.Decode(o)
		for _, e := range l.Entries {
			all = append(all, apitypes.UsedThere{App: e.App, Account: e.Account, Host: host, HostName: l.Name, Owner: l.Owner, Usage: e.Usage})
		}
	}
	leader := f.Leader()
	if leader == "" {
		return all
	}
	pending, err := httpapi.AskOne(ctx, f, AskUsage, month, leader)
	if err != nil || pending == nil { // the committed usage is useful even without the last hour
		return all
	}
	for _, u := range *pending {
		i := slices.IndexFunc(all, func(other apitypes.UsedThere) bool {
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
