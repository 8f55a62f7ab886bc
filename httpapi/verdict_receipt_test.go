package httpapi

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// cutOffClaims returns, by route, whether it says that the VM "web" of liftLab is cut off.
func cutOffClaims(t *testing.T, s *Server) map[string]bool {
	t.Helper()
	get := func(path string) request { return request{method: "GET", path: path} }
	cut := func(r wire.Restriction) bool { return r.Verdict == wire.VerdictCutOff || r.NotInForce == "" }
	return map[string]bool{
		"vm":       cut(decode[wire.VMDetail](t, s.do(t, get("/v1/vms/web")), 200).Restriction),
		"list":     cut(decode[wire.CountedPage[wire.VM]](t, s.do(t, get("/v1/vms")), 200).Items[1].Restriction),
		"address":  cut(decode[wire.Restriction](t, s.do(t, get("/v1/restriction?address=203.0.113.7")), 200)),
		"account":  cut(decode[wire.Restriction](t, s.do(t, get("/v1/restriction?account=acct-1")), 200)),
		"overview": !decode[wire.Overview](t, s.do(t, get("/v1/overview?vms=true")), 200).VMs[1].Unconfirmed,
	}
}

func TestCutOffNeedsTheReceiptOfTheNode(t *testing.T) {
	for _, fault := range []string{"behind", "hangs", "behind, then dead", "missed the new owner"} {
		synctest.Test(t, func(t *testing.T) {
			f, s := liftLab(t)
			node := f.Peers["n3"]
			want := func(cutOff bool) {
				t.Helper()
				began := time.Now()
				for route, claim := range cutOffClaims(t, s) {
					if claim != cutOff {
						t.Errorf("%s: the route %q says cut off: %v", fault, route, claim)
					}
				}
				if took := time.Since(began); took > 3*time.Second {
					t.Errorf("%s: more than one request has waited: %s", fault, took)
				}
				time.Sleep(time.Minute)
			}
			f.Apply(fsm.DeclareVM{ID: "web", Owner: "acct-2"})
			steps := []func(){
				func() { f.Apply(fsm.DeclareVM{ID: "web", Owner: "acct-1"}) },
				func() { block(t, s, `{"target":{"account":"acct-1"},"reason":"unpaid"}`) },
			}
			if fault == "missed the new owner" {
				steps[0], steps[1] = steps[1], steps[0]
			}
			steps[0]()
			index := f.View().Index()
			f.Set(func() { node.Stuck, node.Hangs = index, fault == "hangs" })
			steps[1]()
			time.Sleep(time.Minute)
			if fault == "behind, then dead" {
				f.Set(func() { node.Down, node.Alive, node.LastHeard = true, false, time.Now() })
			}
			want(false)

			f.Set(func() { node.Stuck, node.Hangs, node.Down, node.Alive = 0, false, false, true })
			want(true)
			asked := node.Asked
			want(true)
			if node.Asked != asked {
				t.Errorf("%s: a known receipt was asked for again", fault)
			}
			f.Set(func() { node.Down, node.Alive = true, false }) // its kernel keeps the block
			want(true)
		})
	}
}
