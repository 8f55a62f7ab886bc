package report

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func (b *bed) expect(address string, ago time.Duration, want string) {
	b.t.Helper()
	r := b.add(logLine(address, ago))
	if got := fmt.Sprintf("%s %s: %s", r.Result, r.Owner, r.Why); !strings.HasPrefix(got, want) {
		b.t.Errorf("%s, %s ago:\n%s, want\n%s", address, ago, got, want)
	}
}

func TestReportsAboutAPolledPlatform(t *testing.T) {
	inBed(t, func(_ *testing.T, b *bed) {
		ago := func(d time.Duration) time.Time { return time.Now().Add(-d) }
		topic, answer := shared.AskSourceProgress.By(func(context.Context, time.Time) *shared.SourceProgress {
			return &shared.SourceProgress{ReadAt: ago(time.Minute)}
		})
		synctest.Wait()
		b.answers[topic] = answer
		b.Apply(shared.PlatformPrefixes.Put("p", shared.PlatformPrefix{Prefix: netip.MustParsePrefix("192.0.2.0/24"), Source: "neutron"}, nil))
		cover := func(gaps ...shared.CoverageGap) {
			b.Apply(shared.SourceCoverage.Put("neutron", shared.Coverage{Delay: 30 * time.Second, Gaps: gaps}, nil))
		}
		const unread = "unclear : the platform could not be read at that time; candidates: VM vm-1 of alice"
		cover()
		b.expect("192.0.2.1", 2*time.Minute, "not_measurable alice")
		b.expect("192.0.2.1", 10*time.Second, unread)
		b.expect("192.0.2.3", time.Hour+80*time.Second, "unclear : several VMs or owners")
		b.expect("192.0.2.3", time.Hour+100*time.Second, "former_owner alice")
		b.expect("192.0.2.77", time.Hour, "unclear : the address is in one of our networks")

		cover(shared.CoverageGap{From: ago(64 * time.Minute), Until: ago(time.Hour)})
		b.expect("192.0.2.3", 63*time.Minute, "unclear : several VMs or owners")
		b.expect("192.0.2.1", 63*time.Minute, "not_measurable alice")
		cover(shared.CoverageGap{From: ago(5 * time.Hour), Until: ago(3 * time.Hour)}, shared.CoverageGap{From: ago(time.Hour)})
		b.expect("192.0.2.1", 4*time.Hour, unread)
		b.expect("192.0.2.1", 2*time.Hour, "not_measurable alice")
		b.expect("192.0.2.1", 30*time.Minute, unread)
	})
}

func TestAStaleDeclarationAccusesNobody(t *testing.T) {
	inBed(t, func(_ *testing.T, b *bed) {
		b.Apply(fsm.OverruleAddresses{ID: "vm-3", Overruled: []fsm.Overruled{{Prefix: netip.MustParsePrefix("192.0.2.3/32"), Source: "neutron"}}})
		b.expect("192.0.2.3", 2*time.Hour, "unclear : the address was declared by hand")
	})
}

func TestAReportHasTheLabelsOfItsOwnCustomer(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		vm, _ := b.View().VM("vm-3")
		b.Apply(fsm.ObserveVM{ID: vm.ID, Node: "n1", Phase: fsm.PhaseRunning, Epoch: vm.Epoch, NICs: vm.NICs, Label: "shop", OwnerLabel: "acme"})
		buyers, sellers := b.add(logLine("192.0.2.3", time.Minute)), b.add(logLine("192.0.2.3", 2*time.Hour))
		if buyers.Label != "shop" || buyers.OwnerLabel != "acme" || sellers.Label != "" {
			t.Errorf("after the sale: %+v; before it: %+v", buyers.Finding, sellers.Finding)
		}
	})
}

func TestOurAddressesWithoutAVMGoToAPerson(t *testing.T) {
	inBed(t, func(_ *testing.T, b *bed) {
		b.Apply(fsm.Network{Prefix: netip.MustParsePrefix("203.0.113.0/24"), Shared: true, Ours: true}.Put())
		b.expect("203.0.113.7", time.Hour, "unclear : the address is in one of our networks")

		hint := fsm.NIC{Network: fsm.NetworkHint, Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.7")}}
		b.Apply(fsm.ObserveVM{ID: "vm-7", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{hint}})
		b.expect("198.51.100.7", time.Hour, "unclear : the address is only a hint, which a customer may have invented; candidates: VM vm-7")

		router := shared.AccountAssignments{Account: "alice"}
		router.Addresses = []shared.AccountAddress{{Prefix: netip.MustParsePrefix("203.0.113.1/32")}}
		change := router.Change()
		change.At = time.Now().Add(-24 * time.Hour)
		b.Apply(shared.AccountAddresses.Put("alice", router, nil))
		b.Apply(fsmtest.PutObject(tenancy.Object, "2", []tenancy.Change{change}, 0))
		b.expect("203.0.113.1", time.Hour, "unclear alice: the account alice had the address, but no single VM, as with NAT; candidates: VM vm-4")
	})
}
