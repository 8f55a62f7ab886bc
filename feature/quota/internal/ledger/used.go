package ledger

import (
	"maps"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Used answers AskUsed.
func (rd *Reader) Used(dir *filestore.Dir, question UsedQuestion) *UsedAnswer {
	now := rd.Node.Now()
	all, err := rd.talliesAt(dir, now)
	if err != nil {
		return nil
	}
	if question.Account != "" {
		return &UsedAnswer{rd.used(all, question.Account, now).of}
	}
	view, last := rd.Node.View(), rd.lastUsed.Load()
	if last == nil || last.view != view || !last.valid.Has(now) || !last.from.same(all) {
		last = rd.used(all, "", now)
		rd.lastUsed.Store(last)
		time.AfterFunc(keepUsed, func() { rd.lastUsed.CompareAndSwap(last, nil) })
	}
	return &UsedAnswer{maps.Clone(last.of)}
}

// keepUsed is how long an answer is kept for the next reports, of which a node with app hosts sends one a second. It holds on to its state.
const keepUsed = 10 * time.Second

// UsedLately is Used for only the VMs that the open page has. No other VM's traffic can grow. It returns nil if the ledger can't be read.
func (rd *Reader) UsedLately(dir *filestore.Dir) *UsedAnswer {
	now := rd.Node.Now()
	all, err := rd.talliesAt(dir, now)
	if err != nil {
		return nil
	}
	return &UsedAnswer{rd.used(all.ofOpenVMs(), "", now).of}
}

// used adds up tallies for the quotas that an account owns, or for all if that is "".
func (rd *Reader) used(from tallies, account string, now time.Time) *quotaSums {
	s := &quotaSums{reader: rd, view: rd.Node.View(), now: now, from: from, of: map[string]NodeSum{}}
	s.valid = bill.Period{Start: now, End: now.Add(keepUsed)}
	accounts := map[string]*presentQuota{}
	for t := range from.all {
		if account != "" && t.owner != account && t.owner != "" { // a row without an owner can count for a later one
			continue
		}
		pooled, known := accounts[t.owner]
		if !known {
			pooled = s.load(state.AccountID(t.owner))
			accounts[t.owner] = pooled
		}
		own := s.load(objects.OfVM + shared.LastReplacement(s.view, state.HeirOf(s.view, t.vm)))
		for _, q := range []*presentQuota{own, pooled} {
			if q != nil && (account == "" || q.Owner == account) {
				s.add(q, t)
			}
		}
	}
	return s
}

// quotaSums collects one node's shares of the quotas.
type quotaSums struct {
	reader *Reader
	view   *fsm.View
	now    time.Time
	from   tallies
	valid  bill.Period        // in which no quota begins another period
	of     map[string]NodeSum // by the id of the quota
}

// presentQuota is a quota with the key of its present sum.
type presentQuota struct {
	*state.Quota
	key state.SumKey
}

// load returns a quota, nil if there is none.
func (s *quotaSums) load(id string) *presentQuota {
	q, known := state.Load(s.view, id)
	if !known {
		return nil
	}
	s.valid.End = bill.Earlier(s.valid.End, q.PeriodAt(s.now).End)
	return &presentQuota{q, q.KeyAt(s.now)}
}

// add adds the part of a tally that counts for a quota.
func (s *quotaSums) add(q *presentQuota, t *tally) {
	add := func(more bill.Traffic) { s.of[q.ID] = NodeSum{q.key, s.of[q.ID].Plus(more)} }
	switch sums := t.since(q.key.Start); {
	case len(sums) == 0:
	case t.owner == q.Owner:
		add(sums[0].Traffic)
	case t.owner == "": // each row may have another first owner
		periods := s.reader.Past.Read(s.view).Periods(t.vm)
		for row, traffic := range t.rowsSince(q.key.Start) {
			if q.OwnerOf(row, state.FirstOwner(s.view, periods, row)) == q.Owner {
				add(traffic)
			}
		}
	}
}
