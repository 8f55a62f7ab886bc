package ledger

import (
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
)

// keepAttacks is far longer than traffic waits to be booked.
const keepAttacks = 2 * time.Minute

// AttackLog has the recent attacks on this node's VMs, as the detector has measured them. It is safe for concurrent use.
type AttackLog struct {
	mu   sync.Mutex
	byVM map[string][]attackSample
}

// attackSample is about a second of an attack. The attack's bytes are deducted as they are waived, so that a second that overlaps two
// readings of the counters is waived only once.
type attackSample struct {
	from, until time.Time
	usage.Attack
}

// Add implements feature.Parts.Samples.
func (l *AttackLog) Add(s *feature.Samples) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byVM == nil {
		l.byVM = map[string][]attackSample{}
	}
	end := s.Begin.Add(s.Length)
	for vm, a := range usage.Attacks(s) {
		l.byVM[vm] = append(l.byVM[vm], attackSample{from: s.Begin, until: end, Attack: a})
	}
	for vm, samples := range l.byVM {
		l.byVM[vm] = slices.DeleteFunc(samples, func(a attackSample) bool { return end.Sub(a.until).Abs() > keepAttacks })
		if len(l.byVM[vm]) == 0 {
			delete(l.byVM, vm)
		}
	}
}

// Recent reports whether the log has any attack.
func (l *AttackLog) Recent() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.byVM) > 0
}

// during calls visit with each sample in the time of waiting traffic, and with the share of the sample that is in this time. A nil log has
// no samples.
func (l *AttackLog) during(u *Unbooked, visit func(a *usage.Attack, share float64)) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	samples := l.byVM[u.Row.VM]
	for i, s := range samples {
		from := bill.Later(s.from, u.From)
		if overlap := min(s.until.Sub(from), u.Until.Sub(from)); overlap > 0 {
			visit(&samples[i].Attack, float64(overlap)/float64(s.until.Sub(s.from)))
		}
	}
}

// overlaps reports whether the VM was the victim in an open incident in the time of waiting traffic. The measured bytes can't decide about
// unrequested packets, because they lack floods of other protocols than TCP, UDP and ICMP.
func (l *AttackLog) overlaps(u *Unbooked) (found bool) {
	l.during(u, func(*usage.Attack, float64) { found = true })
	return found
}

// deductUnrequested deducts unrequested bytes from the attacks. They are waived anyway, and must not make as many requested bytes free.
func (l *AttackLog) deductUnrequested(u *Unbooked) {
	l.during(u, func(a *usage.Attack, _ float64) {
		left := u.Bytes[Unrequested]
		deduct(&a.Datagrams, &left)
		u.Bytes[Unrequested] = left
	})
}

// claim returns the part of waiting traffic that belongs to attacks. The VM's own bytes are set aside first, because on a macvtap the
// detector also sees packets that blocks drop before they are counted here.
func (l *AttackLog) claim(u *Unbooked) (waived bill.Traffic) {
	tcp, datagrams, replied := u.Bytes[GotTCP], u.Bytes[GotOther], u.Bytes[Replies]
	l.during(u, func(a *usage.Attack, share float64) {
		tcp -= min(tcp, uint64(share*float64(a.OwnTCP)))
		datagrams -= min(datagrams, uint64(share*float64(a.OwnDatagrams)))
	})
	l.during(u, func(a *usage.Attack, _ float64) {
		waived.In += deduct(&a.TCP, &tcp) + deduct(&a.Datagrams, &datagrams)
		waived.Out += deduct(&a.Replies, &replied)
	})
	return waived
}

// deduct subtracts the smaller number from both, and returns it.
func deduct(a, b *uint64) uint64 {
	n := min(*a, *b)
	*a, *b = *a-n, *b-n
	return n
}
