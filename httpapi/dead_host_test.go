package httpapi

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// hostedVMs is a fleet in virtual time, with the VM web on n2 and db on n3.
type hostedVMs struct {
	t       *testing.T
	fleet   *apitest.Fleet
	server  *Server
	timeout string
}

func withHostedVMs(t *testing.T, name string, test func(*hostedVMs)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, "n2", "n3")
			f.Apply(fsm.Batch{Ops: onNode("web", "n2", "52:54:00:00:00:02", "acme", "203.0.113.2")})
			f.Apply(fsm.Batch{Ops: onNode("db", "n3", "52:54:00:00:00:03", "other", "203.0.113.3")})
			defer time.Sleep(time.Second) // for slow answers that are still under way
			test(&hostedVMs{t, f, newServer(t, f), "20s"})
		})
	})
}

// declareDead marks n2 as dead in gossip. The argument sets how n2 responds to calls.
func (h *hostedVMs) declareDead(really apitest.Member) {
	h.fleet.Set(func() {
		really.Member = fsm.Member{ID: "n2", LastHeard: time.Now()}
		*h.fleet.Peers["n2"] = really
	})
}

func (h *hostedVMs) expect(r request, status int, takes time.Duration) wire.Block {
	h.t.Helper()
	if r.method != http.MethodGet {
		r.path += "?wait=enforced&timeout=" + h.timeout
	}
	start := time.Now()
	b := decode[wire.Block](h.t, h.server.do(h.t, r), status)
	if took := time.Since(start); took != takes {
		h.t.Errorf("%s %s took %v, want %v", r.method, r.path, took, takes)
	}
	return b
}

func TestWaitingForTheDeadNodeOfAVM(t *testing.T) {
	const web, slow = `"vm":"web"`, 500 * time.Millisecond
	off := apitest.Member{Hangs: true}
	block := func(target string) request {
		return request{method: "POST", path: "/v1/blocks", body: `{"target":{` + target + `}}`}
	}
	lift := func(b wire.Block) request { return request{method: "DELETE", path: "/v1/blocks/" + b.ID} }

	withHostedVMs(t, "gossip is wrong", func(h *hostedVMs) {
		for _, target := range []string{web, `"account":"acme"`, `"prefix":"203.0.113.2"`} {
			h.declareDead(apitest.Member{Slow: slow})
			h.expect(lift(h.expect(block(target), 201, slow)), 200, slow)
		}
	})
	withHostedVMs(t, "a node that is off delays a batch once", func(h *hostedVMs) {
		h.declareDead(off)
		h.expect(lift(h.expect(block(web), 202, 2*time.Second)), 202, 0)
		time.Sleep(10 * time.Second)
		h.timeout = "1s"
		h.expect(block(web), 202, time.Second/2)
	})
	withHostedVMs(t, "a stopped agent costs no time", func(h *hostedVMs) {
		h.declareDead(apitest.Member{Down: true})
		h.expect(block(web), 202, 0)
	})
	withHostedVMs(t, "no receipt of the node is missing", func(h *hostedVMs) {
		earlier := h.expect(block(web), 201, 0)
		h.declareDead(off)
		h.expect(request{method: "GET", path: "/v1/blocks/" + earlier.ID + "/receipts?wait=20s"}, 200, 0)
		h.expect(block(`"vm":"db"`), 201, 0)
		h.expect(block(`"prefix":"198.51.100.1"`), 201, 0)
	})
	withHostedVMs(t, "the node says what is wrong", func(h *hostedVMs) {
		h.declareDead(apitest.Member{Open: "no rules on this network", Slow: 75 * time.Millisecond})
		h.timeout = "180ms"
		if b := h.expect(block(web), 202, 90*time.Millisecond); b.NotCutOff[0].Why != "no rules on this network" {
			h.t.Errorf("the reason is %q", b.NotCutOff[0].Why)
		}
	})
	withHostedVMs(t, "a sign of life does not confirm a lift", func(h *hostedVMs) {
		b := h.expect(block(web), 201, 0)
		h.declareDead(off)
		time.AfterFunc(1500*time.Millisecond, func() { h.declareDead(off) })
		h.expect(lift(b), 202, 2*time.Second)
	})
}
