package listhistory

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/cputime"
)

// BenchmarkAWeekOfAMillion records a list of a million addresses, of which 500 are replaced every minute, and then asks for the week. Run
// it with -benchtime 1x. To save time, the list alternates between two contents.
func BenchmarkAWeekOfAMillion(b *testing.B) {
	const entries, replaced, minutes = fsm.MaxListPrefixes, 500, 7 * 24 * 60
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(n int) (all []netip.Prefix) {
		for range n {
			var a [4]byte
			binary.BigEndian.PutUint32(a[:], 11<<24+random.Uint32N(80<<24))
			all = append(all, netip.PrefixFrom(netip.AddrFrom4(a), 32))
		}
		return all
	}
	all := draw(entries)
	contents := [2]fsm.PrefixSet{setOf(all...)}
	contents[1] = contents[0].Patch(setOf(draw(replaced)...), setOf(all[:replaced]...))
	f := newFleet(b, formedState(b))
	n := f.newNode(b.TempDir())
	f.put("feed", contents[0])
	n.follow()
	since, t, hashes := f.now, n.tails["feed"], [2]string{contents[0].Hash(), contents[1].Hash()}
	before := cputime.Used()
	for i := 1; i <= minutes; i++ {
		h := t.header
		h.Hash, h.Since = hashes[i%2], since.Add(time.Duration(i)*time.Minute)
		h.PreviousUntil, h.Seen.Time = h.Since, h.Since
		check(b, n.write("feed", t, h, contents[i%2]))
		check(b, n.prune(h.Since))
	}
	perChange := (cputime.Used() - before) / minutes
	_, size := n.files()
	byList, err := n.segments()
	check(b, err)
	for name, asked := range map[string][]netip.Prefix{
		"address": all[replaced:][:1], "address that changes every minute": all[:1], "account with 1000 addresses": draw(1000),
	} {
		for _, cached := range []bool{false, true} {
			if cached {
				name += ", again"
			}
			b.Run(name, func(b *testing.B) {
				r := reader{Journal: n.Journal, view: n.view(), asked: NewAddresses(asked)}
				r.key.addresses = hashOf(r.asked)
				before := cputime.Used()
				for b.Loop() {
					if !cached {
						n.cache.excerpts = nil
					}
					if h := r.recorded(b.Context(), byList["feed"], since); len(h.Gaps(Period{since, t.Since})) > 0 {
						b.Fatal("the week has gaps")
					}
				}
				b.ReportMetric((cputime.Used()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
				b.ReportMetric(perChange.Seconds()*1000, "cpu-ms/change")
				b.ReportMetric(float64(size)/minutes, "bytes/change")
			})
		}
	}
}
