package quota

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/internal/state/objects"
)

var modelSeeds = flag.Uint64("billing-seeds", 1, "how many seeds TestSlowFourteenMonthsOfBills runs")

// model drives a hoster at random, and keeps its own account of every byte.
type model struct {
	*hoster
	*rand.Rand
	vms, gone []string
	made      int
	done      map[string]int // how often each thing has happened

	bursts    []*burst
	closed    [][]byte                      // each statement as it was first read
	allowance map[statements.LineKey]uint64 // as it was last enforced
	late      map[string]bool               // the accounts that may get a correction now
}

// burst is traffic of one VM. That of a VM without an owner is incoming, because it may go to the first owner. All other is outgoing.
type burst struct {
	vm, owner, node, page string
	at                    time.Time
	bytes, waived         uint64
	lost                  bool
}

// The VMs of the account pool have no quotas, and ann, bob and cy have none as accounts. The account both has both kinds.
var modelAccounts = []string{"ann", "bob", "cy", "pool", "both", ""}

// TestSlowFourteenMonthsOfBills shows that every byte is billed to its owner once, waived, or inside a marked gap; that invoices have the
// periods and terms that were enforced; that only late data causes a correction; and that no statement ever differs.
func TestSlowFourteenMonthsOfBills(t *testing.T) {
	for seed := range *modelSeeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			withHoster(t, func(h *hoster) {
				m := &model{
					hoster: h, Rand: rand.New(rand.NewPCG(seed, 1)),
					done: map[string]int{}, allowance: map[statements.LineKey]uint64{}, late: map[string]bool{},
				}
				m.run()
				h.t.Logf("%d bursts, %d statements, %v", len(m.bursts), len(m.closed), m.done)
				if seed == 0 && len(m.done) != len(m.changes())+len(m.faults())+1 {
					h.t.Error("some change, fault or correction has never happened")
				}
			})
		})
	}
}

func pick[T any](m *model, all []T) T { return all[m.IntN(len(all))] }

func (m *model) run() {
	m.setQuota("account:both", m.terms())
	for end := m.now().AddDate(0, 14, 0); m.now().Before(end); {
		for len(m.vms) < 6 {
			m.vms = append(m.vms, m.newVM(pick(m, modelAccounts)))
		}
		for range 3 {
			m.do(m.changes())
			m.enforce()
			m.checkEnforcement()
			m.traffic(pick(m, m.nodes))
		}
		m.skip(day + time.Duration(m.IntN(6*24*60))*time.Minute)
		m.do(m.faults())
		m.checkNewStatements()
		clear(m.late)
	}
	m.skip(state.LongestPeriod)
	m.checkNewStatements()
	m.checkOldStatements()
	m.checkBytes()
}

type action struct {
	name string
	do   func(vm string) (possible bool)
}

func (m *model) do(actions []action) {
	for {
		if a, vm := pick(m, actions), pick(m, m.vms); a.do(vm) {
			m.done[a.name]++
			return
		}
	}
}

func (m *model) newVM(owner string) string {
	m.made++
	vm := fmt.Sprint("vm", m.made)
	m.create(vm, owner)
	return vm
}

func (m *model) terms() state.QuotaTerms {
	return state.QuotaTerms{
		Bytes: 1 + m.Uint64N(2e7), Day: pick(m, []int{1, 1, 5, 15, 28, 31}),
		Counts: pick(m, []string{state.CountOut, state.CountBoth, state.CountLarger}),
		Zone:   pick(m, []string{"UTC", "Europe/Berlin", "America/Santiago", "Asia/Kathmandu"}),
	}
}

func (m *model) hasQuota(id string) bool { _, known := state.Load(m.View(), id); return known }

// onQuota returns an action on the quota of a VM or its account, which must exist or not.
func (m *model) onQuota(exists bool, do func(id string)) func(string) bool {
	return func(vm string) bool {
		id, stored := objects.OfVM+vm, objects.OfVM+vm
		if owner := m.ownerOf(vm); owner == "pool" || owner == "both" && m.IntN(2) == 0 {
			id, stored = state.OfAccount+owner, state.AccountID(owner)
		}
		if m.hasQuota(stored) != exists {
			return false
		}
		do(id)
		return true
	}
}

func (m *model) changes() []action {
	set := func(id string) { m.setQuota(id, m.terms()) }
	retire := func(vm string) {
		m.destroy(vm)
		m.vms, m.gone = slices.DeleteFunc(m.vms, func(id string) bool { return id == vm }), append(m.gone, vm)
	}
	return []action{
		{"new quota", m.onQuota(false, set)},
		{"new quota with a purchase", m.onQuota(false, func(id string) { set(id); m.buy(id, 1000) })},
		{"plan change", m.onQuota(true, set)},
		{"purchase", m.onQuota(true, func(id string) { m.buy(id, 1+m.Uint64N(1e6)) })},
		{"reset", m.onQuota(true, func(id string) { m.call(http.MethodPost, path+"/"+id+"/reset", nil) })},
		{"quota rm", m.onQuota(true, m.removeQuota)},
		{"quota rm and set", m.onQuota(true, func(id string) { m.removeQuota(id); set(id) })},
		{"sale", func(vm string) bool {
			buyer := pick(m, modelAccounts)
			if buyer == "pool" && m.hasQuota(objects.OfVM+vm) {
				return false
			}
			m.sell(vm, buyer)
			return true
		}},
		{"reinstall", func(vm string) bool {
			retire(vm)
			heir := m.newVM(pick(m, []string{"", m.ownerOf(vm)}))
			m.vms = append(m.vms, heir)
			if m.ownerOf(vm) != "pool" && m.IntN(3) == 0 {
				set(objects.OfVM + heir)
			}
			m.traffic(pick(m, m.nodes))
			m.replace(vm, heir)
			return true
		}},
		{"deletion", func(vm string) bool {
			if m.IntN(2) == 0 {
				return false
			}
			retire(vm)
			return true
		}},
		{"vm rm", func(string) bool {
			for _, vm := range m.gone {
				m.forget(vm)
			}
			m.gone = nil
			return true
		}},
	}
}

// traffic books a burst of each VM on a node. Now and then the counters are set back, and the burst is lost.
func (m *model) traffic(n *hosterNode) {
	m.idle()
	m.book(n)
	m.idle()
}

func (m *model) book(n *hosterNode) {
	m.write(n, func(l *ledger.Ledger, now time.Time) {
		for _, vm := range m.vms {
			b := &burst{vm: vm, owner: m.ownerOf(vm), node: n.id, page: l.Name, at: now, bytes: 1 + m.Uint64N(1e6), lost: m.IntN(50) == 0}
			m.bursts = append(m.bursts, b)
			switch {
			case b.lost:
				m.count(l, vm, now, map[ledger.Class]uint64{ledger.Sent: 2e6}, map[ledger.Class]uint64{ledger.Sent: b.bytes})
			case b.owner == "":
				m.count(l, vm, now, nil, map[ledger.Class]uint64{ledger.GotTCP: b.bytes})
			default:
				b.waived = m.Uint64N(1e6)
				if b.owner == "both" { // its lines would show waived bytes twice
					b.waived = 0
				}
				m.count(l, vm, now, nil, map[ledger.Class]uint64{ledger.Sent: b.bytes, ledger.Unrequested: b.waived})
			}
		}
	})
}

func (m *model) faults() []action {
	onFollower := func(do func(*hosterNode)) func(string) bool {
		return func(string) bool {
			n := pick(m, m.nodes)
			if n == m.leader {
				return false
			}
			do(n)
			return true
		}
	}
	return []action{
		{"new leader", onFollower(m.elect)},
		{"wrong clock", onFollower(func(n *hosterNode) {
			m.checkNewStatements()
			n.skew.Store(int64(time.Duration(m.IntN(72*60)-60*60) * time.Minute))
			m.traffic(n)
			n.skew.Store(0)
			m.expectLateData()
			m.skip(12 * time.Hour)
		})},
		{"silent node", onFollower(func(n *hosterNode) {
			n.stop()
			m.book(n)
			m.skip(3 * day)
			m.checkNewStatements()
			m.start(n)
			m.expectLateData()
		})},
		{"damaged page", onFollower(func(n *hosterNode) { m.damageOne(n, "public-traffic") })},
		{"damaged statements", onFollower(func(n *hosterNode) {
			m.damageOne(n, "traffic-statements")
			m.elect(n)
			m.checkOldStatements()
		})},
		{"lost page", func(string) bool { return m.IntN(3) == 0 && m.loseLastPage() }},
	}
}

func (m *model) expectLateData() {
	for _, vm := range m.vms {
		m.late[m.ownerOf(vm)] = true
	}
}

func (m *model) damage(path string) {
	data, err := os.ReadFile(path)
	m.must(err)
	if digit := bytes.LastIndexAny(data[:m.IntN(len(data)+1)], "2468"); digit >= 0 && m.IntN(3) > 0 {
		data[digit] |= 1 // it is still valid JSON, and a second damage can't undo it
	} else {
		data = data[:len(data)/2]
	}
	m.must(os.WriteFile(path, data, 0o600))
}

// damageOne damages one replica of some recent files of a node.
func (m *model) damageOne(n *hosterNode, store string) {
	time.Sleep(time.Minute) // virtual; all files get their replicas
	n.stop()
	for _, origin := range m.nodes {
		if paths := state.Last(n.replicas(store, origin.id, ""), 3); len(paths) > 0 {
			m.damage(pick(m, paths))
		}
	}
	m.start(n)
	time.Sleep(10 * time.Minute) // virtual; the scrub follows a start
}

// loseLastPage damages all replicas of the page with the latest traffic, unless some of that may be billed already.
func (m *model) loseLastPage() bool {
	latest := m.bursts[len(m.bursts)-1]
	onPage := slices.DeleteFunc(slices.Clone(m.bursts), func(b *burst) bool { return b.node != latest.node || b.page != latest.page })
	if slices.ContainsFunc(onPage, func(b *burst) bool { return latest.at.Sub(b.at).Abs() > 5*time.Minute }) {
		return false
	}
	m.stopAll()
	for _, n := range m.nodes {
		for _, path := range n.replicas("public-traffic", latest.node, latest.page) {
			m.damage(path)
		}
	}
	for _, b := range onPage {
		b.lost = true
	}
	m.startAll()
	return true
}

// checkEnforcement compares each quota with its line of the running period.
func (m *model) checkEnforcement() {
	index := statements.NewLineIndex(m.View(), &m.leader.meter.Reader.Past, statements.Selection{Now: m.now()})
	for _, q := range state.LoadAll(m.View()) {
		if q.VM != "" && state.IsGone(m.View(), q.VM) {
			continue
		}
		p := q.PeriodAt(m.now())
		k := statements.LineKey{Account: q.Owner, VM: q.VM, Start: p.Start.UnixMilli()}
		if line := index.EmptyLine(k); !line.End.Equal(p.End) || line.Allowance+line.Added != q.Allowed(p) {
			m.t.Fatalf("enforced: %s\nbilled: %s\nhistory: %s", state.Encoded(q), state.Encoded(line), state.Encoded(index.UpToDate(q.ID).Entries))
		}
		m.allowance[k] = q.Bytes
	}
}

func (m *model) checkNewStatements() {
	m.closePeriods()
	for _, s := range getAll[statements.TrafficStatement](m.hoster, fmt.Sprint(statementsPath, "?after=", len(m.closed))) {
		m.closed = append(m.closed, state.Encoded(s))
		enforced, known := m.allowance[s.Line()]
		switch {
		case s.Number != uint64(len(m.closed)):
			m.fail(&s, "its number does not follow the last one")
		case s.Corrects > 0 && !m.late[s.Account]:
			m.fail(&s, "no late data explains this correction of "+string(m.closed[s.Corrects-1]))
		case known && s.Allowance != enforced:
			m.fail(&s, fmt.Sprint("the enforced allowance was ", enforced))
		case s.Corrects > 0:
			m.done["correction"]++
		}
	}
}

func (m *model) fail(s *statements.TrafficStatement, why string) {
	m.t.Fatalf("%s\n%s\nhistory: %s", state.Encoded(s), why, state.Encoded(state.ReadJournal(m.View(), s.Line().QuotaID()).Entries))
}

func (m *model) checkOldStatements() {
	all := m.statements()
	if len(all) != len(m.closed) {
		m.t.Fatalf("%d statements were issued, and %d are left", len(m.closed), len(all))
	}
	for i := range all {
		if !bytes.Equal(state.Encoded(all[i]), m.closed[i]) {
			m.fail(&all[i], "it was "+string(m.closed[i]))
		}
	}
}

func (m *model) checkBytes() {
	final, charged := map[statements.LineKey]statements.TrafficStatement{}, map[statements.LineKey]int64{}
	for _, s := range m.statements() {
		final[s.Line()] = s
		if charged[s.Line()] += s.ExcessChange; charged[s.Line()] != int64(s.Excess) {
			m.fail(&s, "the changes of its line do not add up to its excess")
		}
	}
	billed, want, gaps := map[string]bill.Share{}, map[string]bill.Share{}, map[string][]bill.TrafficGap{}
	for _, s := range final {
		billed[s.Account] = billed[s.Account].Add(bill.Share{Traffic: bill.Traffic{Out: s.Out - s.AlsoOut}, Waived: bill.Traffic{In: s.WaivedIn}})
		billed[""] = billed[""].Add(bill.Share{Traffic: bill.Traffic{In: s.In}})
		gaps[s.Account], gaps["any"] = append(gaps[s.Account], s.Gaps...), append(gaps["any"], s.Gaps...)
		if s.AlsoOut > 0 && !s.AlsoInAccount {
			m.fail(&s, "it does not say also_in_account")
		}
	}
	gaps[""] = gaps["any"]
	for _, b := range m.bursts {
		marks := func(g bill.TrafficGap) bool {
			return (g.VM == "" || g.VM == b.vm) && bill.Period{Start: g.Start, End: g.End}.Has(b.at)
		}
		switch {
		case b.lost && !slices.ContainsFunc(gaps[b.owner], marks):
			m.t.Errorf("no gap marks %+v at %v", *b, b.at)
		case b.lost:
		case b.owner == "":
			want[""] = want[""].Add(bill.Share{Traffic: bill.Traffic{In: b.bytes}})
		default:
			want[b.owner] = want[b.owner].Add(bill.Share{Traffic: bill.Traffic{Out: b.bytes}, Waived: bill.Traffic{In: b.waived}})
		}
	}
	for _, account := range modelAccounts {
		got, used := billed[account], want[account]
		if got != used {
			m.t.Errorf("account %q has used %+v, and its statements have %+v", account, used, got)
		}
	}
}
