package quota

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/filestore"
)

// askLines asks a node for its share of all lines of the invoice, and askRates for its rates of some.
const (
	askLines fsm.Question[selection, linesAnswer] = "invoice_lines"
	askRates fsm.Question[ratesQuestion, []rates] = "invoice_rates"
)

// selection chooses the lines of an invoice.
type selection struct {
	Month   string    `json:"month"` // periods that begin in it; "": those that Now is in
	Now     time.Time `json:"now"`
	Account string    `json:"account"` // "": all
}

// since returns a time before all chosen periods.
func (s *selection) since() time.Time {
	if begin, err := time.Parse(monthLayout, s.Month); err == nil {
		return begin.AddDate(0, 0, -1)
	}
	return s.Now.Add(-longestPeriod)
}

func (s *selection) has(p period, account string) bool {
	switch {
	case s.Account != "" && s.Account != account:
		return false
	case s.Month == "":
		return p.has(s.Now)
	}
	return p.start.Format(monthLayout) == s.Month && !p.start.After(s.Now)
}

// lineKey identifies a line: the traffic of one owner in one period, under one quota or under none.
type lineKey struct {
	Account string `json:"account,omitempty"`
	VM      string `json:"vm,omitempty"` // of a VM's quota, or without an owner; "" for VMs of the account together
	Start   int64  `json:"start"`        // Unix milliseconds
}

func (k lineKey) compare(o lineKey) int {
	return cmp.Or(cmp.Compare(k.Account, o.Account), cmp.Compare(k.VM, o.VM), cmp.Compare(k.Start, o.Start))
}

// lineIndex finds the lines to which rows belong. It reads only the quotas that it needs, because a node has rows for few of them.
type lineIndex struct {
	selection
	view   *fsm.View
	quotas map[fsm.Target]*quota // has nil for a target without one
	heirs  map[string]*quota     // by the VMs that the quota's VM has replaced; nil until it is needed
}

func newLineIndex(view *fsm.View, s selection) *lineIndex {
	return &lineIndex{selection: s, view: view, quotas: map[fsm.Target]*quota{}}
}

// replaced reports whether the quota's VM has been reinstalled. Its successor's quota then counts instead.
func (q *quota) replaced(view *fsm.View) bool { return feature.Successor(view, q.vm) != q.vm }

func (s *lineIndex) ofVM(vm string) *quota { return s.of(fsm.Target{VM: vm}) }

func (s *lineIndex) ofAccount(account string) *quota { return s.of(fsm.Target{Account: account}) }

func (s *lineIndex) of(target fsm.Target) *quota {
	q, read := s.quotas[target]
	if read {
		return q
	}
	id := feature.OfVM + target.VM
	if target.VM == "" {
		id = accountID(target.Account)
	}
	if found, known := load(s.view, id); known && !found.replaced(s.view) {
		q = found
	}
	s.quotas[target] = q
	return q
}

// ofHeir returns the quota of the VM that has replaced another, or nil.
func (s *lineIndex) ofHeir(vm string) *quota {
	if s.heirs == nil {
		s.heirs = map[string]*quota{}
		for _, q := range inheritedQuotas(s.view) {
			for _, old := range q.VMs {
				if old != q.vm && !q.replaced(s.view) {
					s.heirs[old] = q
				}
			}
		}
	}
	return s.heirs[vm]
}

// quotaOf returns the quota of a line. Without one, it returns terms that count both directions in calendar months.
func (s *lineIndex) quotaOf(k lineKey) *quota {
	none := &quota{}
	if k.VM != "" {
		return cmp.Or(s.ofVM(k.VM), none)
	}
	return cmp.Or(s.ofAccount(k.Account), none)
}

// ownQuota returns the quota of a row's VM, nil if it had none in that period.
func (s *lineIndex) ownQuota(r *row) *quota {
	own := s.ofVM(r.VM)
	isOwners := func(q *quota) bool { return q != nil && q.ownerOf(r) == q.owner }
	if !isOwners(own) && isOwners(s.ofHeir(r.VM)) { // the id of a replaced VM may belong to another VM by now
		own = s.ofHeir(r.VM)
	}
	if !own.wasSet(r.from()) {
		return nil
	}
	return own
}

// wasSet reports whether a quota existed in the period of a time. q may be nil.
func (q *quota) wasSet(t time.Time) bool {
	if q == nil {
		return false
	}
	_, terms := q.billedAt(t)
	return terms.Bytes > 0
}

// linesOf returns the chosen lines of a row. It has two if both its VM and its account have a quota.
func (s *lineIndex) linesOf(r *row) (chosen []lineKey) {
	var keys []lineKey
	own := s.ownQuota(r)
	if own != nil {
		keys = append(keys, lineKey{Account: own.ownerOf(r), VM: own.vm})
	}
	switch {
	case own == nil && r.Owner == "":
		keys = append(keys, lineKey{VM: r.VM})
	case own == nil, s.ofAccount(r.Owner).wasSet(r.from()):
		keys = append(keys, lineKey{Account: r.Owner})
	}
	for _, k := range keys {
		if p, _ := s.quotaOf(k).billedAt(r.from()); s.has(p, k.Account) {
			k.Start = p.start.UnixMilli()
			chosen = append(chosen, k)
		}
	}
	return chosen
}

type linesAnswer struct {
	Lines   []lineShare `json:"lines"`
	Damaged []string    `json:"damaged"`
}

// lineShare is what one node has counted for a line.
type lineShare struct {
	lineKey
	traffic
	Gap string `json:"gap,omitempty"`
}

// lines answers askLines.
func (m *meter) lines(dir *filestore.Dir, chosen selection) *linesAnswer {
	all := m.rowsSince(dir, chosen.since())
	if all == nil {
		return nil
	}
	s, shares := newLineIndex(m.node.View(), chosen), map[lineKey]lineShare{}
	for _, r := range all.Rows {
		for _, k := range s.linesOf(&r) {
			shares[k] = lineShare{k, shares[k].plus(r.traffic), cmp.Or(r.gapText(), shares[k].Gap)}
		}
	}
	return &linesAnswer{Lines: slices.Collect(maps.Values(shares)), Damaged: all.Damaged}
}

type ratesQuestion struct {
	selection
	Lines []lineKey `json:"lines"`
}

// lineRates answers askRates. The rates of each line begin with its period.
func (m *meter) lineRates(dir *filestore.Dir, q ratesQuestion) *[]rates {
	e, err := m.extract(dir, q.since())
	if err != nil {
		return nil
	}
	s, sums := newLineIndex(m.node.View(), q.selection), map[lineKey]series{}
	owners := map[string]bool{"": true} // a row without an owner can count for a later one
	for _, k := range q.Lines {
		sums[k], owners[k.Account] = series{}, true
	}
	rows := slices.DeleteFunc(e.rows(q.since()), func(r row) bool { return !owners[r.Owner] })
	wanted := map[rowKey][]lineKey{}
	for _, r := range m.withFirstOwners(joinRows(rows)) {
		for _, k := range s.linesOf(&r) {
			if _, asked := sums[k]; asked {
				wanted[r.rowKey] = append(wanted[r.rowKey], k)
			}
		}
	}
	err = e.eachRates(m.cachedRates, func(key rowKey) bool { return wanted[key] != nil }, func(r *rowRates) {
		for _, k := range wanted[r.rowKey] {
			sums[k] = sums[k].plus(r.rates, slotOf(r.from())-slotOf(time.UnixMilli(k.Start)))
		}
	})
	if err != nil {
		return nil
	}
	out := make([]rates, len(q.Lines))
	for i, k := range q.Lines {
		out[i] = sums[k].packed()
	}
	return &out
}
