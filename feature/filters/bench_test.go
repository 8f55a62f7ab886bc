package filters

import (
	"fmt"
	"net/netip"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// BenchmarkOneMore has the CPU time that a node needs to write and save one more filter, and one more VM of an account with 16 filters.
func BenchmarkOneMore(b *testing.B) {
	for _, size := range []struct{ filters, vms int }{{10, 10}, {fsm.MaxFilters - 17, 10}, {10, 10_000}} {
		b.Run(fmt.Sprintf("filters=%d/vms=%d", size.filters, size.vms), func(b *testing.B) {
			state, e, feed := fsmtest.New(b), newEnforcer(), follow.Feed{}
			tables := nft.NewTables(nft.Options{NetNS: testnet.NewNamespace(b).FD})
			b.Cleanup(func() { _ = tables.Close() })
			featuretest.Open(b, e.Enforcer, restrict.Options{Kernel: tables.Open("peers")})
			apply := func(ops ...fsm.Op) (last fsm.Result) {
				for _, op := range ops {
					last = state.Apply(op)
				}
				c := featuretest.Current(nil, nil)
				c.View, c.Events, c.Reset = feed.Poll(state.View, state.Watch)
				featuretest.Sync(b, e.Enforcer, c)
				return last
			}
			count := 0
			vm := func(owner string) []fsm.Op {
				count++
				id, nic := fmt.Sprint("vm", count), fsm.NIC{MAC: fsm.MAC{2, 0, 0, byte(count >> 16), byte(count >> 8), byte(count)}}
				running := fsm.ObserveVM{ID: id, Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{nic}}
				return []fsm.Op{running, fsm.DeclareVM{ID: id, Owner: owner}}
			}
			filter := func(to fsm.Target, senders int) fsm.Op {
				terms := fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{tcpPorts(22, 22)}, ExceptFrom: &fsm.Senders{}}
				for i := range senders {
					terms.ExceptFrom.Prefixes = append(terms.ExceptFrom.Prefixes, netip.MustParsePrefix(fmt.Sprintf("2001:db8:%x:%x::/64", count, i)))
				}
				return fsm.AddBlock{Target: to, Terms: terms}
			}
			var filters []fsm.Op
			for range size.vms {
				for _, op := range vm("reseller") {
					state.Apply(op)
				}
			}
			for range 16 {
				filters = append(filters, filter(fsm.Target{ToAccount: "reseller"}, fsm.MaxSenderPrefixes))
			}
			for range size.filters {
				state.Apply(vm("")[0])
				filters = append(filters, filter(fsm.Target{ToVM: fmt.Sprint("vm", count)}, 3))
			}
			apply(vm("")...)
			spare, before := fsm.Target{ToVM: fmt.Sprint("vm", count)}, heap()
			apply(filters...)
			memory := heap() - before
			var ofFilter, ofVM time.Duration
			for b.Loop() {
				start := cpuTime()
				added := apply(filter(spare, 3)).Block
				middle := cpuTime()
				apply(vm("reseller")...)
				ofFilter, ofVM = ofFilter+middle-start, ofVM+cpuTime()-middle
				apply(fsm.LiftBlock{ID: added.ID})
			}
			b.ReportMetric(ofFilter.Seconds()*1000/float64(b.N), "cpu-ms/filter")
			b.ReportMetric(ofVM.Seconds()*1000/float64(b.N), "cpu-ms/vm")
			b.ReportMetric(memory/(1<<20), "MiB")
		})
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func heap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
