package timeline

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/cputime"
)

// BenchmarkHistoryInALargeFleet asks a fleet with 10,000 VMs in 10 accounts, and a blocked list of a million that has changed 60 times.
func BenchmarkHistoryInALargeFleet(b *testing.B) {
	nth := func(network byte, i int) netip.Addr {
		return netip.AddrFrom4([4]byte{network, byte(i >> 16), byte(i >> 8), byte(i)})
	}
	f := newBed(b)
	for i := range 10_000 {
		id := fmt.Sprint("guest-", i)
		nics := []fsm.NIC{{MAC: fsm.MAC{0x52, 0x54, 1, 0, byte(i >> 8), byte(i)}, Addresses: []netip.Addr{nth(30, i)}}}
		f.Apply(fsm.ObserveVM{ID: id, Name: id, Kind: "netns", Node: fmt.Sprint("n", i%2+1), Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
		f.Apply(fsm.DeclareVM{ID: id, Owner: fmt.Sprint("account-", i%10)})
	}
	var content fsm.PrefixSetBuilder
	for i := range fsm.MaxListPrefixes {
		content.Add(netip.PrefixFrom(nth(20, i), 32))
	}
	set, _ := content.Set()
	for op := range fsm.UploadOps("u", "feed", "", set) {
		f.Apply(op)
	}
	f.Apply(fsm.CommitList{Upload: "u"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, Force: true})
	for i := range 60 {
		f.get("address=198.18.0.1", "root")
		f.Apply(fsm.PatchList{Name: "feed", Remove: fsm.AppendPacked(nil, netip.PrefixFrom(nth(20, i), 32))})
	}
	for _, subject := range []string{"20.0.0.7", "guest-9999", "account-9"} {
		b.Run(subject, func(b *testing.B) {
			before := cputime.Used()
			for b.Loop() {
				if got, _ := f.get("search="+subject, "root"); len(got.Items) == 0 || len(got.ListGaps) > 0 {
					b.Fatalf("%d moments, gaps %v", len(got.Items), got.ListGaps)
				}
			}
			b.ReportMetric((cputime.Used()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}
