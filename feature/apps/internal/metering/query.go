package metering

import (
	"context"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// Query selects the usage of a month. Each other field that is set narrows it.
type Query struct {
	Month   string `json:"month"`
	App     string `json:"app,omitempty"`
	Account string `json:"account,omitempty"`
	Host    string `json:"host,omitempty"`
}

func (q *Query) hasLedger(of ledgerOf) bool {
	return of.month == q.Month && (q.Host == "" || q.Host == of.host)
}

func (q *Query) hasEntry(app, account string) bool {
	return (q.App == "" || q.App == app) && (q.Account == "" || q.Account == account)
}

// appendEntries appends the selected entries of a host's ledger to all.
func (q *Query) appendEntries(all []apitypes.UsedThere, host string, l state.Ledger) []apitypes.UsedThere {
	for i := range l.Entries {
		if e := &l.Entries[i]; q.hasEntry(e.App, e.Account) {
			all = append(all, apitypes.UsedThere{App: e.App, Account: e.Account, Host: host, HostName: l.Name, Owner: l.Owner, Usage: e.Usage})
		}
	}
	return all
}

// AskPending asks the leader for the usage that it has not committed yet.
const AskPending fsm.Question[Query, []apitypes.UsedThere] = "app_pending_usage"

// Answer answers AskPending.
func (c *Counter) Answer(_ context.Context, q Query) *[]apitypes.UsedThere {
	c.lock.Lock()
	defer c.lock.Unlock()
	all := []apitypes.UsedThere{}
	for of, usage := range c.pending {
		if q.hasLedger(of) {
			all = q.appendEntries(all, of.host, state.Ledger{Name: usage.name, Owner: usage.owner, Entries: usage.tried})
			all = q.appendEntries(all, of.host, state.Ledger{Name: usage.name, Owner: usage.owner, Entries: usage.entries})
		}
	}
	return &all
}

// Read returns the selected usage, including what the leader has not committed yet.
func Read(ctx context.Context, f api.Fleet, q Query) []apitypes.UsedThere {
	type key struct{ host, app, account string }
	all, positions := []apitypes.UsedThere{}, map[key]int{}
	for _, u := range append(committed(f.View(), q), uncommitted(ctx, f, q)...) {
		k := key{u.Host, u.App, u.Account}
		if i, listed := positions[k]; listed {
			all[i].Add(u.Usage)
		} else {
			positions[k] = len(all)
			all = append(all, u)
		}
	}
	return all
}

func committed(v *fsm.View, q Query) (all []apitypes.UsedThere) {
	ledgers := state.Ledgers.Objects(v)
	if q.App != "" {
		ledgers = state.LedgersOfApp(v, q.Month, q.App)
	} else if q.Account != "" {
		ledgers = state.LedgersOfAccount(v, q.Month, q.Account)
	}
	for o := range ledgers {
		month, rest, _ := strings.Cut(o.ID, ".")
		host, _, _ := strings.Cut(rest, ".")
		if q.hasLedger(ledgerOf{month, host}) {
			all = q.appendEntries(all, host, state.ReadLedger(v, o))
		}
	}
	return all
}

// uncommitted returns nothing if the leader does not answer, because the committed usage is useful even without the last hour.
func uncommitted(ctx context.Context, f api.Fleet, q Query) []apitypes.UsedThere {
	leader := f.Leader()
	if leader == "" {
		return nil
	}
	pending, err := api.AskOne(ctx, f, AskPending, q, leader)
	if err != nil || pending == nil {
		return nil
	}
	return *pending
}
