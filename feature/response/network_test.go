package response

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// bomb has the incident "net" hit the first VMs of a /48, which are named a0, a1 and so on.
func (f *fleet) bomb(vms int) {
	f.t.Helper()
	var ids []string
	for i := range vms {
		id := fmt.Sprint("a", i)
		if _, known := f.View().VM(id); !known {
			f.RunVM(id, id, "n1", fmt.Sprintf("2001:db8:1::%x", i+1))
		}
		ids = append(ids, id)
	}
	ops, total := shared.AddVictims(f.View(), "net", ids)
	found := incident.Incident{Network: "2001:db8:1::/48", Kind: incident.Spread, Flood: "udp_flood", VMs: total, Began: time.Now()}
	f.Apply(fsm.Batch{Ops: append(ops, shared.Incidents.Put("net", found, nil))})
	synctest.Wait()
}

// gates describes the response to "net": its state, the number of gates in force, and its reason.
func (f *fleet) gates() string {
	synctest.Wait()
	n := 0
	for _, vm := range shared.Victims(f.View(), "net") {
		for b := range f.View().ActiveOn(fsm.Target{VM: vm}) {
			if b.IsGate() && b.Incident == incident.Spread {
				n++
			}
		}
	}
	a := responses(f.View())["net"]
	return strings.TrimSpace(fmt.Sprintf("%s %d %s", a.State, n, a.Why))
}

func (f *fleet) gateOn(vm string) (gate *fsm.Block) {
	synctest.Wait()
	for b := range f.View().ActiveOn(fsm.Target{VM: vm}) {
		gate = b
	}
	return gate
}

func inFleet(t *testing.T, test func(t *testing.T, f *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := fleetOf(t, apitest.NewUpgraded(t, fsm.Format))
		_, stop := f.lead()
		defer stop()
		test(t, f)
	})
}

func TestOneActionProtectsANetworkUntilTheAttackEnds(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.policy("all", `{"mode":"act","steps":[{"kind":"drop"}]}`)
		f.bomb(6)
		want(t, "a policy for all kinds", f.gates(), "0")
		want(t, "the suggestion", f.suggested("net"), "proposed attacks-on-us 10m: gate")
		f.start("net")
		want(t, "started", f.gates(), "acting 6")
		want(t, "a VM that is not attacked", f.blocks("vm-1"), "")
		want(t, "what ends a gate", causes.OriginOf(f.View(), f.gateOn("a0")).Ends, causes.EndsWithIncident)
		f.bomb(8)
		want(t, "two more are hit", f.gates(), "acting 8")
		f.Apply(fsm.LiftBlock{ID: f.gateOn("a1").ID})
		time.Sleep(time.Hour)
		want(t, "an hour after a person has lifted one", f.gates(), "acting 7")
		f.incident("net", "", "", true)
		time.Sleep(9 * time.Minute)
		want(t, "after the attack", f.gates(), "over 7")
		want(t, "its last minute", f.blocks("a7"), "gate active 1m")
	})
}

func TestWhichVMsOfANetworkAreLeftOut(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.bomb(7)
		f.Apply(fsm.PutProtected{VM: "a0"})
		f.policy("quiet", `{"vm":"a1","mode":"tell"}`)
		f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a2"}, Terms: fsm.Terms{Kind: fsm.Gate}})
		grace := f.ApplyAsStaff(fsm.GrantExemption{Subject: fsm.Target{VM: "a3"}, From: fsm.Cause{Incident: "udp_flood"}, Duration: time.Hour})
		f.policy("game", `{"vm":"a4","mode":"propose","steps":[{"kind":"gate","rate":{"packets_per_second":5000}}]}`)
		f.start("net")
		want(t, "started", f.gates(),
			"acting 3 left out: a0 (it is protected), a1 (its own policy quiet applies), a2 (it has a gate already), and 1 more")
		want(t, "the rate of its own policy", strconv.FormatUint(f.gateOn("a4").GateRate(), 10), "5000")
		f.Apply(fsm.EndExemption{ID: grace.Exemption.ID})
		want(t, "after the exemption", f.blocks("a3"), "gate active 10m")
		f.call("staff", http.MethodPost, "/v1/answers/net/decline", "", nil)
		want(t, "stopped", f.gates()[:9], "stopped 0")
		f.start("net")
		want(t, "started again", f.gates()[:8], "acting 4")
	})
}

func TestLimitsCountTheVMsOfANetwork(t *testing.T) {
	const policy = `{"on":["spread_in","udp_flood"],"mode":"act","max_vms":%d,"steps":[{"kind":"gate"%s},{"kind":"drop"}]}`
	inFleet(t, func(t *testing.T, f *fleet) {
		f.policy("p", fmt.Sprintf(policy, 6, ""))
		f.incident("i1", "vm-1", "udp_flood", false)
		synctest.Wait()
		f.bomb(6)
		want(t, "too many", f.gates(), "proposed 0 the attack hits 6 VMs, and the policy's max_vms allows only 5 more")
		f.policy("p", fmt.Sprintf(policy, 8, ""))
		want(t, "max_vms was raised", f.gates(), "acting 6")
		f.bomb(700)
		want(t, "the attack grows", f.gates(), "acting 7 VMs that wait because of the policy's max_vms: 693; start the response to protect them")
		f.incident("i2", "vm-2", "udp_flood", false)
		want(t, "they count for other incidents", f.state("i2"), stateProposed)
		f.start("net")
		want(t, "an operator", f.gates(),
			"acting 107 VMs that wait because of the limit of VMs for one request: 593; start the response again, or as an admin")
		before := len(f.Proposals())
		f.call("root", http.MethodPost, "/v1/answers/net/start", "", nil)
		want(t, "an admin", f.gates(), "acting 700")
		want(t, "writes", strconv.Itoa(len(f.Proposals())-before), "3")
		f.policy("p", fmt.Sprintf(policy, 8, `,"rate":{"packets_per_second":300}`))
		want(t, "the rate was edited", fmt.Sprint(f.gates(), " ", f.gateOn("a699").GateRate()), "acting 700 300")
	})
}

func TestTheGatesOfANetworkSurviveChangesOfPolicyAndLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fleetOf(t, apitest.NewUpgraded(t, fsm.Format))
		_, stop := f.lead()
		f.policy("p", `{"on":["spread_in"],"mode":"propose","steps":[{"kind":"gate"}]}`)
		f.bomb(12)
		want(t, "a proposal", f.gates(), "proposed 0")
		f.call("staff", http.MethodPost, "/v1/answers/net/accept", "", nil)
		want(t, "accepted", f.gates(), "acting 12")
		time.Sleep(time.Minute)
		var p wire.Problem
		f.call("root", http.MethodPut, "/v1/policies/q?replace=p", `{"on":["spread_in"],"mode":"act","steps":[{"kind":"gate"}]}`, &p)
		time.Sleep(time.Hour)
		want(t, "a policy with a lower max_vms has taken over"+p.Detail, f.gates()+" "+responses(f.View())["net"].Policy, "acting 12 q")
		want(t, "its gate", f.blocks("a11")[:11], "gate active")
		f.policy("q", `{"on":["spread_in"],"mode":"act","max_vms":12,"steps":[{"kind":"gate"}]}`)
		stop()
		time.Sleep(time.Hour)
		for _, vm := range shared.Victims(f.View(), "net") { // as their ends do
			f.Apply(fsm.LiftBlock{ID: f.gateOn(vm).ID})
		}
		_, stop = f.lead()
		defer stop()
		want(t, "after an hour without a leader", f.gates(), "acting 12")
	})
}

func TestPoliciesForNetworksAreChecked(t *testing.T) {
	f := fleetOf(t, apitest.NewUpgraded(t, fsm.Format))
	for body, field := range map[string]string{
		`"steps":[{"kind":"drop"}]`:             "body.steps[0].kind",
		`"vm":"vm-1","steps":[{"kind":"gate"}]`: "body.on[0]",
	} {
		var p wire.Problem
		f.call("root", http.MethodPut, "/v1/policies/p", `{"on":["spread_in"],"mode":"act",`+body+`}`, &p)
		if len(p.Errors) != 1 || p.Errors[0].Location != field {
			t.Errorf("%s: %+v", body, p)
		}
	}
	old := fleetOf(t, apitest.NewUpgraded(t, shared.VictimsFormat-1))
	old.Apply(shared.Incidents.Put("net", incident.Incident{Network: "192.0.2.0/24", Kind: incident.Spread}, nil))
	var put, start wire.Problem
	old.call("root", http.MethodPut, "/v1/policies/p", `{"on":["spread_in"],"mode":"act","steps":[{"kind":"gate"}]}`, &put)
	old.call("root", http.MethodPost, "/v1/answers/net/start", "", &start)
	if put.Code != wire.CodeUpgrade || start.Code != wire.CodeUpgrade {
		t.Errorf("during an upgrade: %+v, %+v", put, start)
	}
}

func TestAnAutomaticResponseToANetworkRespectsEachVM(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.bomb(6)
		ops, _ := shared.AddVictims(f.View(), "net", []string{"deleted", "vm-1"}) // vm-1 has an address of another network by now
		f.Apply(fsm.Batch{Ops: ops})
		f.policy("asks", `{"vm":"a0","mode":"propose","steps":[{"kind":"gate"}]}`)
		f.policy("acts", `{"vm":"a1","mode":"act","steps":[{"kind":"gate"}]}`)
		f.policy("drops", `{"vm":"a2","mode":"act","steps":[{"kind":"drop"}]}`)
		f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a3"}, Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.Out}})
		f.policy("p", `{"on":["spread_in"],"mode":"act","max_vms":6,"steps":[{"kind":"gate"}]}`)
		const leftOut = "left out: a0 (its own policy asks applies), a2 (its own policy drops applies)"
		want(t, "it acts", f.gates(), "acting 4 "+leftOut)
		f.Apply(fsm.PatchBlock{ID: f.gateOn("a5").ID, EndsAt: new(time.Now().Add(2 * time.Hour))})
		time.Sleep(time.Hour)
		want(t, "a gate whose end a person has changed", f.blocks("a5"), "gate active 60m")
		f.policy("p", `{"on":["spread_in"],"mode":"act","max_vms":4,"steps":[{"kind":"gate","rate":{"packets_per_second":300}}]}`)
		want(t, "an edit at the limit", fmt.Sprint(f.gateOn("a4").GateRate(), " ", f.gates()), "300 acting 4 "+leftOut)
	})
}
