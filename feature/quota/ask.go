package quota

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
)

// askUsed asks a node what it has counted for each quota in the present period, and askRows for its rows of one quota.
const (
	askUsed fsm.Question[struct{}, usedAnswer]     = "quota_used"
	askRows fsm.Question[rowsQuestion, rowsAnswer] = "quota_rows"
)

type usedAnswer struct {
	Of map[string]nodeSum `json:"of"` // by the id of the quota; those without traffic on the node are missing
}

// nodeSum is one node's share of a quota. It names its period and owner, because the node's state or clock may differ from the leader's.
type nodeSum struct {
	Key sumKey `json:"key"`
	traffic
}

// withLedger calls answer with the ledger. It returns nil, which is no answer, if the ledger can't be read.
func withLedger[A any](m *meter, answer func(*ledger) A) *A {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.load() != nil {
		return nil
	}
	return new(answer(m.ledger))
}

// used answers askUsed.
func (m *meter) used(context.Context, struct{}) *usedAnswer {
	const longestPeriod = 32 * 24 * time.Hour
	view, now := m.node.View(), m.node.Now()
	return withLedger(m, func(l *ledger) usedAnswer {
		type customer struct{ vm, owner string }
		type present struct {
			id  string
			key sumKey
		}
		out, quotas := usedAnswer{map[string]nodeSum{}}, map[customer][]present{}
		for r := range l.since(now.Add(-longestPeriod)) {
			of, known := quotas[customer{r.VM, r.Owner}]
			if !known {
				for _, q := range quotasOf(view, feature.Successor(view, r.VM), r.Owner) {
					if q.has(r.VM, r.Owner) && q.isOwners(r) {
						of = append(of, present{q.id, q.keyAt(now)})
					}
				}
				quotas[customer{r.VM, r.Owner}] = of
			}
			for _, q := range of {
				if r.From >= q.key.Start {
					out.Of[q.id] = nodeSum{q.key, out.Of[q.id].plus(r.traffic)}
				}
			}
		}
		return out
	})
}

// has reports whether the traffic of a VM with an owner belongs to the history of the quota.
func (q *quota) has(vm, owner string) bool {
	return slices.Contains(q.VMs, vm) || q.Account != "" && q.Account == owner
}

// isOwners reports whether a row of the quota is traffic of the present owner. A reinstalled VM has no owner until it is recognized.
func (q *quota) isOwners(r *row) bool {
	return r.Owner == q.owner || r.Owner == "" && slices.Index(q.VMs, r.VM) > 0
}

type rowsQuestion struct {
	VMs     []string  `json:"vms"`
	Account string    `json:"account"`
	Since   time.Time `json:"since"`
}

type rowsAnswer struct {
	Rows    []row    `json:"rows"`
	Damaged []string `json:"damaged"` // days whose sums can't be read
}

// rows answers askRows.
func (m *meter) rows(_ context.Context, question rowsQuestion) *rowsAnswer {
	q := quota{VMs: question.VMs, Account: question.Account}
	return withLedger(m, func(l *ledger) rowsAnswer {
		out := rowsAnswer{Damaged: l.damaged}
		for r := range l.since(question.Since) {
			if q.has(r.VM, r.Owner) {
				out.Rows = append(out.Rows, *r)
			}
		}
		return out
	})
}

// totals answers usage.AskPublic.
func (m *meter) totals(context.Context, struct{}) *usage.Totals {
	view, now := m.node.View(), m.node.Now()
	return withLedger(m, func(l *ledger) usage.Totals {
		out := usage.Totals{Of: map[string]usage.Sum{}}
		for _, kind := range []string{incident.TrafficDay, incident.TrafficMonth} {
			sum := usage.Sum{Begin: usage.Begin(kind, now), Bytes: map[string]map[string]uint64{}}
			for r := range l.since(sum.Begin) {
				sum.Add(r.Owner, feature.Successor(view, r.VM), r.In+r.Out)
			}
			out.Of[kind] = sum
		}
		return out
	})
}
