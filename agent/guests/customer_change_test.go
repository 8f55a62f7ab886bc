package guests

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/retention"
)

// want checks the owner of the VM with the reused id, whether it is cut off, and that nobody is asked.
func (s *shop) want(owner string, cutOff bool) {
	s.t.Helper()
	if vm := s.vm(reusedID); vm.ConfirmedOwner() != owner || s.cutOff(reusedID) != cutOff || s.problems() != "" {
		s.t.Fatalf("owner %q, cut off %t, problems %q; want %q, %t", vm.ConfirmedOwner(), s.cutOff(reusedID), s.problems(), owner, cutOff)
	}
}

// ownerFor returns the owner that a client's VM should have.
func (s *shop) ownerFor(client string) string {
	if s.setOwners {
		return client
	}
	return ""
}

// withAnnsOrder runs a test with and without set_owners, on a platform that names no owners.
func withAnnsOrder(t *testing.T, test func(*shop, *order)) {
	for _, setOwners := range []bool{true, false} {
		t.Run(fmt.Sprint("set_owners=", setOwners), func(t *testing.T) {
			withShop(t, func(s *shop) {
				s.setOwners = setOwners
				s.start(machine(reusedID, "", 1))
				anns := s.order("ann", reusedID)
				s.want(s.ownerFor("ann"), false)
				s.cron()
				test(s, anns)
			})
		})
	}
}

var abuseBlock = fsm.AddBlock{Target: fsm.Target{VM: reusedID}, Reason: fsm.ReasonAbuse}

func TestAnotherClientsOrderFreesAReusedID(t *testing.T) {
	next := machine(reusedID, "", 2)
	for name, arrive := range map[string]func(*shop){
		"VM first":     func(s *shop) { s.start(next); s.order("bob", reusedID) },
		"order first":  func(s *shop) { s.order("bob", reusedID); s.start(next) },
		"after vm rm":  func(s *shop) { s.forget(reusedID); s.start(next); s.order("bob", reusedID) },
		"months later": func(s *shop) { s.wait(40 * 24 * time.Hour); s.cron(); s.start(next); s.order("bob", reusedID) },
	} {
		t.Run(name, func(t *testing.T) {
			withAnnsOrder(t, func(s *shop, anns *order) {
				s.Apply(abuseBlock)
				s.destroy(reusedID)
				s.set(anns, "ended")
				arrive(s)
				if s.cutOff(reusedID) {
					s.t.Error("the new customer is cut off until the next cron run")
				}
				s.cron()
				s.want(s.ownerFor("bob"), false)
			})
		})
	}
}

func TestAnAbuserStaysBlockedAfterAReinstallAndANewOrder(t *testing.T) {
	withAnnsOrder(t, func(s *shop, anns *order) {
		s.Apply(abuseBlock)
		s.start(machine(reusedID, "", 2))
		s.wait(retention.ClaimTime)
		s.cron()
		s.want(s.ownerFor("ann"), true)
		s.destroy(reusedID)
		s.set(anns, "ended")
		s.start(machine(reusedID, "", 3))
		s.order("ann", reusedID)
		s.want(s.ownerFor("ann"), true)
	})
}

func TestAReinstalledVMIsSuspendedAtOnce(t *testing.T) {
	for name, then := range map[string]func(*shop, *order){
		"it stays suspended": func(s *shop, _ *order) { s.wait(2 * time.Hour); s.cron(); s.want(s.ownerFor("ann"), true) },
		"it is paid":         func(s *shop, anns *order) { s.set(anns, "active"); s.want("", false) },
		"it was another client's": func(s *shop, anns *order) {
			bobs := s.order("bob", reusedID)
			s.want(s.ownerFor("bob"), false)
			s.set(anns, "active")
			s.set(bobs, "suspended")
			s.want(s.ownerFor("bob"), true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAnnsOrder(t, func(s *shop, anns *order) {
				s.destroy(reusedID)
				s.start(machine(reusedID, "", 2))
				s.set(anns, "suspended")
				s.want("", true)
				s.cron()
				s.want("", true)
				then(s, anns)
			})
		})
	}
}

func TestASuspendedServiceMovesToAnotherClient(t *testing.T) {
	withAnnsOrder(t, func(s *shop, o *order) {
		o.Client = "bob"
		s.set(o, "suspended")
		s.want(s.ownerFor("ann"), true)
		s.cron()
		s.wait(time.Minute)
		s.want(s.ownerFor("bob"), true)
		s.set(o, "active")
		s.want(s.ownerFor("bob"), false)
	})
}

func TestATransferLeavesThePlatformsOwner(t *testing.T) {
	withShop(t, func(s *shop) {
		s.start(machine(reusedID, "ann", 1))
		o := s.order("ann", reusedID)
		o.Client, o.State = "bob", "suspended"
		if answer := s.cron(); !strings.Contains(answer, "the platform names its owner") || s.vm(reusedID).Sale != nil {
			s.t.Errorf("sale %+v, answer %s", s.vm(reusedID).Sale, answer)
		}
		s.want("ann", true)
		s.start(machine(reusedID, "bob", 1))
		if answer := s.cron(); strings.Contains(answer, "warnings") || !s.cutOff(reusedID) {
			s.t.Errorf("after the change of the pool: %s", answer)
		}
	})
}

func TestTheOwnerDecidesAboutTheBlocksOfARemovedVM(t *testing.T) {
	for _, owner := range []string{"ann", "bob"} {
		withShop(t, func(s *shop) {
			s.blockedVMOfAnn(machine(reusedID, "ann", 1))
			s.destroy(reusedID)
			s.forget(reusedID)
			s.start(machine(reusedID, owner, 2))
			s.want(owner, owner == "ann")
			vm := s.vm(reusedID)
			if retention.Blocked(s.View(), vm) != (owner == "ann") || len(vm.Declared) > 0 || s.setting(fsm.ObjectQuota, reusedID) != "" {
				s.t.Errorf("%s has a scheduled block or a setting of the removed VM: %+v", owner, vm)
			}
		})
	}
}

func TestWithoutABlockTimeDecidesAboutAReusedID(t *testing.T) {
	for _, c := range []struct {
		owner       string
		gap         time.Duration
		kept, asked bool
	}{{"", time.Minute, true, false}, {"", time.Hour, false, false}, {"ann", time.Hour, false, false}, {"ann", time.Minute, true, true}} {
		withHosting(t, func(h *hosting) {
			h.start(namesake(c.owner, 1))
			h.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:" + reusedID, Data: `{"bytes":1}`})
			h.Apply(fsm.AddBlock{Target: abuseBlock.Target, Reason: causes.QuotaReason, Note: causes.QuotaNote, Duration: 24 * time.Hour})
			h.destroy(reusedID)
			h.wait(c.gap)
			h.start(namesake("", 2))
			if h.problems() != "" {
				h.t.Errorf("%+v: staff are asked at once: %s", c, h.problems())
			}
			h.wait(time.Hour)
			if vm := h.vm(reusedID); h.cutOff(reusedID) != c.kept || (vm.Predecessor != nil) != c.asked || (h.problems() != "") != c.asked {
				h.t.Errorf("%+v: cut off %t, problems %q, VM %+v", c, h.cutOff(reusedID), h.problems(), vm)
			}
		})
	}
}

func TestAServiceOfTheNewVMAloneDoesNotDecide(t *testing.T) {
	withShop(t, func(s *shop) {
		s.start(namesake("", 1))
		s.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:" + reusedID, Data: `{"bytes":1}`})
		s.start(namesake("", 2))
		s.order("ann", reusedID)
		s.wait(time.Hour)
		if quota := s.setting(fsm.ObjectQuota, reusedID); quota == "" || !strings.Contains(s.problems(), reusedID) {
			s.t.Errorf("the quota is %q, and the problems are %q", quota, s.problems())
		}
	})
}

func TestAPublicAddressFreesAReusedIDButANameDoesNot(t *testing.T) {
	for by, name := range map[string]string{"address": "203.0.113.7", "name": "host2"} {
		withAnnsOrder(t, func(s *shop, anns *order) {
			s.Apply(abuseBlock)
			s.destroy(reusedID)
			s.set(anns, "ended")
			next := machine(reusedID, "", 2)
			next.NICs[0].Addresses = []netip.Addr{netip.MustParseAddr("203.0.113.7")}
			s.start(next)
			s.by, s.setOwners = by, s.setOwners && by != "name"
			s.order("bob", name)
			if cutOff := s.cutOff(reusedID); cutOff != (by == "name") {
				s.t.Errorf("by %s: cut off %t", by, cutOff)
			}
		})
	}
}

func TestAnOrderDoesNotCountAgainstThePlatformsOwner(t *testing.T) {
	withShop(t, func(s *shop) {
		s.start(machine(reusedID, "ann", 1))
		s.set(s.order("ann", reusedID), "suspended")
		s.order("bob", reusedID)
		s.wait(time.Hour)
		s.cron()
		s.want("ann", true)
	})
}

func TestStaffConfirmThatAMovedServiceHasTheSameCustomer(t *testing.T) {
	withShop(t, func(s *shop) {
		s.start(machine(reusedID, "", 1))
		s.order("ann", reusedID).Client = "bob"
		s.Apply(abuseBlock)
		s.cron()
		if !strings.Contains(s.problems(), "from ann to bob with its service, and has kept block b1") {
			s.t.Errorf("the problems are %q", s.problems())
		}
		s.Apply(fsm.DeclareVM{ID: reusedID, Owner: "bob", SameCustomer: true})
		s.wait(time.Minute)
		s.want("bob", true)
	})
}

func TestAServicePassesNothingToADeclinedOrOlderVM(t *testing.T) {
	for _, how := range []string{"new", "declined", "older"} {
		withShop(t, func(s *shop) {
			old, next := machine(reusedID, "", 1), machine("pve-200", "", 2)
			next.Name = old.Name
			s.start(old)
			o := s.order("ann", reusedID)
			s.Apply(abuseBlock)
			s.call(apitest.Tokens()["staff"], http.MethodPost, "/v1/exemptions",
				fmt.Appendf(nil, `{"subject":{"vm":%q},"reason":"unpaid","duration":"1d"}`, reusedID))
			if how == "older" {
				s.start(next)
				s.wait(2 * time.Hour)
			}
			s.destroy(reusedID)
			s.start(next)
			o.VM = next.ID
			if how == "declined" {
				s.call(apitest.Tokens()["staff"], http.MethodPost, "/v1/successors/pve-200/decline", nil)
				s.set(o, "suspended")
			}
			s.set(o, "active")
			blocked, exempt := s.cutOff(next.ID), len(s.View().ExemptionsOf(s.vm(next.ID))) > 0
			if blocked != (how == "new") || exempt != (how == "new") {
				s.t.Errorf("%s: blocked %t, exempt %t", how, blocked, exempt)
			}
		})
	}
}

func TestAnOwnerFromBillingMayPrecedeTheNextVM(t *testing.T) {
	withShop(t, func(s *shop) {
		s.start(machine(reusedID, "", 1))
		s.order("ann", reusedID)
		s.Apply(abuseBlock)
		s.destroy(reusedID)
		s.call(shopToken, http.MethodPut, "/v1/vms/"+reusedID, []byte(`{"owner":"bob"}`))
		s.start(machine(reusedID, "", 2))
		s.order("bob", reusedID)
		s.want("bob", false)
	})
}

func TestAServiceWithoutProofOnlyRaisesAQuestion(t *testing.T) {
	for _, by := range []string{"name", "id"} { // any customer can choose the name; the service with the id is made up
		withShop(t, func(s *shop) {
			old, next := machine(reusedID, "", 1), machine("pve-200", "", 2)
			s.by, s.setOwners = by, false
			s.start(old)
			s.Apply(abuseBlock)
			if by == "name" {
				next.Name = old.Name
				s.order("ann", old.Name)
			}
			s.destroy(reusedID)
			s.start(next)
			if by == "id" {
				s.set(&order{ID: "9", VM: reusedID}, "suspended")
				s.set(&order{ID: "9", VM: next.ID}, "active")
			}
			s.cron()
			if s.cutOff(next.ID) || !strings.Contains(s.problems(), next.ID) {
				s.t.Errorf("by %s: cut off %t, problems %q", by, s.cutOff(next.ID), s.problems())
			}
		})
	}
}
