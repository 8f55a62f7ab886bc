package lifecycle

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestABlockDespiteAnExemptionIsAProblem(t *testing.T) {
	address := netip.MustParsePrefix("198.51.100.7/32")
	declare := func(vm, owner string) fsm.Op {
		return fsm.DeclareVM{ID: vm, Owner: owner, Addresses: []netip.Prefix{address}}
	}
	exempt := func(subject fsm.Target) fsm.Op {
		return fsm.GrantExemption{Subject: subject, From: fsm.Cause{Reason: fsm.ReasonUnpaid}, Duration: time.Hour}
	}
	for _, subject := range []fsm.Target{{VM: "web"}, {Account: "ann"}} {
		for _, blocked := range []netip.Prefix{address, netip.MustParsePrefix("198.51.100.0/28")} {
			synctest.Test(t, func(t *testing.T) {
				f := apitest.NewUpgraded(t, fsm.Format)
				loop, problem := ineffectiveExemptions(new(featuretest.Node(f, feature.Node{})))
				go func() { _ = loop.Run(t.Context()) }()
				after := func(op fsm.Op, want string) {
					t.Helper()
					f.Apply(op)
					time.Sleep(coverageInterval)
					synctest.Wait()
					if got := problem.Look(time.Now()); !strings.Contains(got, want) || want == "" && got != "" {
						t.Fatalf("%s is exempt, and %s blocked: the problem is %q, want %q", subject, blocked, got, want)
					}
				}
				f.Apply(fsm.ObserveVM{ID: "web", Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1,
					NICs: []fsm.NIC{{Network: fsm.NetworkHint, Addresses: []netip.Addr{address.Addr()}}}})
				f.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"})
				f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: blocked}, Reason: fsm.ReasonAttack}) // no exemption has this cause
				after(fsm.AddBlock{Target: fsm.Target{Prefix: blocked}, Reason: fsm.ReasonUnpaid}, "")
				after(exempt(subject), "not confirmed")
				reported := []fsm.Assignment{{Prefix: address, Use: fsm.UseOnNIC}}
				after(fsm.AssignAddresses{ID: "web", Source: fsm.SourceBilling, Assignments: reported}, "not confirmed")
				after(declare("web", "ann"), "")
				after(declare("shop", "bob"), "another customer")
				after(exempt(fsm.Target{Prefix: address}), "")
			})
		}
	}
}
