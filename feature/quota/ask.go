package quota

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/tenancy"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/filestore"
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

// rowsSince returns the rows of a ledger from a time on. It returns nil, which is no answer, if the ledger can't be read.
func (m *meter) rowsSince(dir *filestore.Dir, since time.Time) *rowsAnswer {
	e, err := m.extract(dir, since)
	if err != nil {
		return nil
	}
	return &rowsAnswer{Rows: m.withFirstOwners(e.rows(since)), Gaps: m.gapsSince(e, since), Damaged: e.damaged}
}

// withFirstOwners sets row.FirstOwner.
func (m *meter) withFirstOwners(rows []row) []row {
	view := m.node.View()
	for i, r := range rows {
		if r.Owner == "" {
			rows[i].FirstOwner = firstOwner(view, m.past.Read(view).Periods(r.VM), r.rowKey)
		}
	}
	return rows
}

// firstOwner returns the account that has got the VM of a row later, "" if the VM had an owner before the row began.
func firstOwner(view *fsm.View, periods []tenancy.Period, key rowKey) string {
	owned := false
	for i, p := range periods {
		if p.Unconfirmed && p.Includes(key.from()) {
			return p.Owner
		}
		if i > 0 && (!periods[i-1].Until.Equal(p.At) || periods[i-1].Life != p.Life) { // the VM was deleted, and its id is used again
			if periods[i-1].Until.After(key.from()) {
				return ""
			}
			owned = false
		}
		if p.Owner != "" && !owned && !p.At.Add(time.Hour).Before(key.from()) { // the history dates a first owner back by up to an hour
			return p.Owner
		}
		owned = owned || p.Owner != ""
	}
	if vm, known := view.VM(key.VM); known && !owned { // the history follows a moment later
		return vm.Owner
	}
	return ""
}

// joinRows adds up the rows that have the same key.
func joinRows(rows []row) (joined []row) {
	places := map[rowKey]int{}
	for _, r := range rows {
		if _, known := places[r.rowKey]; !known {
			places[r.rowKey] = len(joined)
			joined = append(joined, row{rowKey: r.rowKey})
		}
		sum := &joined[places[r.rowKey]]
		sum.traffic, sum.Waived, sum.Gap = sum.plus(r.traffic), sum.Waived.plus(r.Waived), cmp.Or(r.Gap, sum.Gap)
	}
	return joined
}

// used answers askUsed.
func (m *meter) used(dir *filestore.Dir, _ struct{}) *usedAnswer {
	view, now := m.node.View(), m.node.Now()
	all := m.rowsSince(dir, now.Add(-longestPeriod))
	if all == nil {
		return nil
	}
	type customer struct{ vm, owner, firstOwner string }
	type present struct {
		id  string
		key sumKey
	}
	heirs := sync.OnceValue(func() map[string]string { return heirsOf(view) })
	out, quotas := &usedAnswer{map[string]nodeSum{}}, map[customer][]present{}
	for _, r := range all.Rows {
		of, known := quotas[customer{r.VM, r.Owner, r.FirstOwner}]
		if !known {
			vm := r.VM
			if isGone(view, vm) {
				vm = cmp.Or(heirs()[vm], vm)
			}
			for _, q := range quotasOf(view, feature.Successor(view, vm), r.Owner) {
				if q.ownerOf(&r) == q.owner {
					of = append(of, present{q.id, q.keyAt(now)})
				}
			}
			quotas[customer{r.VM, r.Owner, r.FirstOwner}] = of
		}
		for _, q := range of {
			if r.From >= q.key.Start {
				out.Of[q.id] = nodeSum{q.key, out.Of[q.id].plus(r.traffic)}
			}
		}
	}
	return out
}

// has reports whether the traffic of a VM with an owner belongs to the history of the quota.
func (q *quota) has(vm, owner string) bool {
	return slices.Contains(q.VMs, vm) || q.Account != "" && q.Account == owner
}

// ownerOf returns for whom a row of the quota counts. What a VM has used without an owner counts for its first one.
func (q *quota) ownerOf(r *row) string {
	if r.Owner != "" || q.owner == "" {
		return r.Owner
	}
	if r.FirstOwner == "" && slices.Index(q.VMs, r.VM) > 0 { // a reinstalled VM, in the answer of a release before format 8
		return q.owner
	}
	return r.FirstOwner
}

type rowsQuestion struct {
	VMs     []string  `json:"vms"`
	Account string    `json:"account"`
	Since   time.Time `json:"since"`
}

type rowsAnswer struct {
	Rows    []row    `json:"rows"`
	Gaps    []gap    `json:"gaps"`
	Damaged []string `json:"damaged"` // days whose sums can't be read
}

// rows answers askRows.
func (m *meter) rows(dir *filestore.Dir, question rowsQuestion) *rowsAnswer {
	q, all := quota{VMs: question.VMs, Account: question.Account}, m.rowsSince(dir, question.Since)
	if all != nil {
		all.Rows = slices.DeleteFunc(all.Rows, func(r row) bool { return !q.has(r.VM, r.Owner) })
		all.Gaps = slices.DeleteFunc(all.Gaps, func(g gap) bool { return !q.has(g.VM, g.Owner) })
	}
	return all
}
