package ledger

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// recountRows is Extract.Rows without shortcuts.
func recountRows(e *Extract, since time.Time) (rows []Row) {
	booked := map[string]time.Time{}
	for _, p := range e.pages {
		for _, r := range p.Rows {
			if r.From >= since.UnixMilli() && (p.open || p.Opened.IsZero() || !p.Opened.Before(booked[r.VM])) {
				rows = append(rows, r)
			}
		}
		for vm, until := range p.BookedUntil {
			booked[vm] = bill.Later(booked[vm], until)
		}
	}
	return rows
}

// history is a ledger and a state that change at random.
type history struct {
	t      *testing.T
	random *rand.Rand
	fleet  *apitest.Fleet
	now    time.Time
	dir    *filestore.Dir
	ledger *Ledger
	reader *Reader
}

func newHistory(t *testing.T, seed uint64) *history {
	t.Helper()
	h := &history{t: t, random: rand.New(rand.NewPCG(seed, 1)), fleet: apitest.New(t)}
	h.now = time.Date(2026, time.October, 20, 0, 0, 0, 0, time.UTC)
	h.fleet.Form()
	node := featuretest.Node(h.fleet, feature.Node{DataDir: t.TempDir(), Now: func() time.Time { return h.now }})
	store := node.Store(filestore.Spec{Name: "public-traffic"})
	var err error
	h.dir, err = store.Own()
	h.check(err)
	h.ledger, err = Resume(h.dir, h.now, new(time.Time))
	h.check(err)
	h.ledger.Open.UniqueNames = true
	h.reader = NewReader(node, store, func(use func(*Ledger)) error { use(h.ledger); return nil })
	return h
}

func (h *history) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *history) pick(of ...string) string { return of[h.random.IntN(len(of))] }
func (h *history) vm() string               { return h.pick("a", "b", "c", "d", "e") }
func (h *history) owner() string            { return h.pick("", "ann", "bob") }
func (h *history) hours(n int) time.Duration {
	return time.Duration(h.random.IntN(n)) * time.Hour
}

func (h *history) row() Row {
	key := state.RowKey{VM: h.vm(), Owner: h.owner(), From: h.now.Add(-h.hours(30)).Truncate(6 * time.Hour).UnixMilli()}
	return Row{RowKey: key, Traffic: bill.Traffic{In: h.random.Uint64N(1000), Out: h.random.Uint64N(1000)}}
}

func (h *history) change() {
	switch n := h.random.IntN(20); {
	case n < 8:
		r := h.row()
		h.ledger.Add(r.RowKey, r.Traffic, h.now, h.now)
		h.ledger.Open.BookedUntil[r.VM] = h.now
	case n < 12:
		h.now = h.now.Add(h.hours(96) - 12*time.Hour) // the clock is also set back
		h.check(h.ledger.Save(h.now))
	case n < 14:
		h.restorePage()
	case n < 16:
		h.fleet.Apply(fsm.DeclareVM{ID: h.vm(), Owner: h.pick("ann", "bob")})
	case n < 19:
		h.changeQuota()
	default:
		id := h.vm()
		old, _ := shared.Successions.Object(h.reader.Node.View(), id)
		h.fleet.Apply(shared.Successions.Put(id, shared.Succession{State: h.pick(shared.Followed, shared.Declined), VM: h.vm()}, old))
	}
}

// restorePage adds a page as if it came back from a copy, or replaces or deletes one. It may be before or after the open one.
func (h *history) restorePage() {
	p := NewPage()
	p.UniqueNames, p.Opened, p.Rows = true, h.now.Add(h.hours(96)-72*time.Hour), []Row{h.row(), h.row(), h.row()}
	p.BookedUntil[h.vm()] = p.Opened.Add(h.hours(48))
	name := p.FileName(DayOf(p.Opened))
	files, err := pageFiles(h.dir)
	h.check(err)
	exists := len(files) > 0 && h.random.IntN(2) == 0
	if exists {
		name = files[h.random.IntN(len(files))].Name
	}
	if exists && h.random.IntN(3) == 0 {
		h.check(h.dir.Remove(name))
		return
	}
	h.check(h.dir.PutJSON(name, p))
}

func (h *history) changeQuota() {
	view, account, id := h.reader.Node.View(), "", objects.OfVM+h.vm()
	if _, known := view.VM(state.VMOf(id)); !known || h.random.IntN(3) == 0 {
		account = h.pick("ann", "bob")
		id = state.AccountID(account)
	}
	q, known := state.Load(view, id)
	if !known {
		q = &state.Quota{Account: account}
		q.Identify(view, id, nil)
	}
	switch n := h.random.IntN(5); {
	case known && n == 0:
		h.fleet.Apply(state.KindQuota.Delete(id, q.Revision()))
		return
	case known && n == 1:
		q.Reset(h.now.Add(-h.hours(48)))
	case known && n == 2 && account == "":
		q.VMs = append([]string{h.vm()}, q.VMs...)
	default:
		q.SetTerms(state.QuotaTerms{Bytes: 1, Counts: state.CountBoth, Day: 1 + h.random.IntN(31), Zone: h.pick("", "Asia/Tokyo")}, h.now)
	}
	h.fleet.Apply(q.Put())
}

func (h *history) rows(since time.Time) []Row {
	e, err := h.reader.Extract(h.dir, h.now.Add(-state.LongestPeriod))
	h.check(err)
	return h.reader.withFirstOwners(recountRows(e, since))
}

// recountUsed adds each wanted row to its quotas.
func (h *history) recountUsed(wanted func(*Row, *state.Quota) bool) map[string]NodeSum {
	view, sums, heirs := h.reader.Node.View(), map[string]NodeSum{}, map[string]string{}
	for _, q := range state.LoadAll(view) {
		for _, vm := range q.VMs {
			if vm != q.VM && state.IsGone(view, vm) {
				heirs[vm] = q.VM
			}
		}
	}
	for _, r := range h.rows(time.Time{}) {
		vm, inherited := heirs[r.VM]
		if !inherited {
			vm = r.VM
		}
		for _, q := range state.QuotasOf(view, shared.LastReplacement(view, vm), r.Owner) {
			if key := q.KeyAt(h.now); wanted(&r, q) && q.OwnerOf(r.RowKey, r.FirstOwner) == q.Owner && r.From >= key.Start {
				sums[q.ID] = NodeSum{key, sums[q.ID].Plus(r.Traffic)}
			}
		}
	}
	return sums
}

func (h *history) compareUsed() (compared int) {
	for _, account := range []string{"", "ann"} {
		want := h.recountUsed(func(_ *Row, q *state.Quota) bool { return account == "" || q.Owner == account })
		if got := h.reader.Used(h.dir, UsedQuestion{Account: account}).Of; !maps.Equal(got, want) {
			h.t.Fatalf("the quotas of %q have used %v, want %v", account, got, want)
		}
		compared += len(want)
	}
	if files, _ := pageFiles(h.dir); len(files) > 0 && files[len(files)-1].Name > h.ledger.Name {
		return compared // UsedLately may have the VMs of that page, too
	}
	want := h.recountUsed(func(r *Row, _ *state.Quota) bool {
		return slices.ContainsFunc(h.ledger.Open.Rows, func(open Row) bool { return open.VM == r.VM })
	})
	if got := h.reader.UsedLately(h.dir).Of; !maps.Equal(got, want) {
		h.t.Fatalf("the VMs of the open page have used %v, want %v", got, want)
	}
	return compared
}

func (h *history) compareTotals() {
	view, got := h.reader.Node.View(), h.reader.Totals(h.dir, usage.TotalsQuestion{})
	hasFirstOwner := map[string][]string{}
	for _, kind := range []string{incident.TrafficDay, incident.TrafficMonth} {
		want := usage.Sum{Begin: usage.Begin(kind, h.now), Bytes: map[string]map[string]uint64{}}
		for _, r := range h.rows(want.Begin) {
			vm := shared.LastReplacement(view, r.VM)
			if want.Add(r.Owner, vm, r.In+r.Out); r.FirstOwner != "" {
				hasFirstOwner[vm] = append(hasFirstOwner[vm], r.FirstOwner)
			}
		}
		if !reflect.DeepEqual(got.Of[kind], want) {
			h.t.Fatalf("the totals for %s are %v, want %v", kind, got.Of[kind], want)
		}
	}
	if !maps.EqualFunc(hasFirstOwner, got.FirstOwners, slices.Contains) {
		h.t.Fatalf("the first owners are %v, want one each of %v", got.FirstOwners, hasFirstOwner)
	}
}

func TestRunningSumsEqualARecount(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			h, compared := newHistory(t, seed), 0
			for range 200 {
				h.change()
				compared += h.compareUsed()
				h.compareTotals()
			}
			if compared < 200 {
				t.Errorf("only %d sums were compared", compared)
			}
		})
	}
}

func TestClosedPagesAreAddedUpOnce(t *testing.T) {
	h := newHistory(t, 1)
	closed := func() *tally {
		r := h.row()
		h.ledger.Add(r.RowKey, r.Traffic, h.now, h.now)
		h.check(h.ledger.Save(h.now))
		all, err := h.reader.talliesAt(h.dir, h.now)
		h.check(err)
		return &all.closed[0]
	}
	h.check(h.ledger.Save(h.now))
	h.now = h.now.AddDate(0, 0, 1)
	if first := closed(); closed() != first {
		t.Error("traffic in the open page has made the reader add up the closed ones again")
	}
}

func TestAnAnswerIsReusedOnlyWithinItsPeriod(t *testing.T) {
	h, id := newHistory(t, 1), state.AccountID("ann")
	h.now = time.Date(2026, time.October, 31, 23, 59, 58, 0, time.UTC)
	h.fleet.Apply(state.KindQuota.Put(id, state.Quota{Account: "ann"}, nil))
	h.ledger.Add(state.RowKey{VM: "a", Owner: "ann", From: h.now.UnixMilli()}, bill.Traffic{Out: 7}, h.now, h.now)
	var computed []*quotaSums
	for _, want := range []uint64{7, 7, 0} {
		if got := h.reader.Used(h.dir, UsedQuestion{}).Of[id].Out; got != want {
			t.Errorf("at %v, %d bytes are used, want %d", h.now, got, want)
		}
		computed, h.now = append(computed, h.reader.lastUsed.Load()), h.now.Add(time.Second)
	}
	if computed[0] != computed[1] {
		t.Error("the sums were computed again, although nothing had changed")
	}
}
