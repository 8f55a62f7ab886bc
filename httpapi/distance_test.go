package httpapi

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/wan"
)

func TestReadsWaitByTheDistanceOfEachNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "near", "far")
		s, near, far := newServer(t, f), f.Peers["near"], f.Peers["far"]
		lan := s.shared.Opts.AskTimeout
		f.Set(func() { far.RoundTrip = wan.MaxRoundTrip })
		for _, step := range []struct {
			name   string
			change func()
			takes  time.Duration
			silent int
		}{
			{"a new connection", func() { far.Slow = 3 * wan.MaxRoundTrip }, 3 * wan.MaxRoundTrip, 0},
			{"the near node hangs", func() { far.Slow, near.Hangs = 0, true }, lan, 1},
			{"the far node hangs", func() { near.Hangs, far.Hangs = false, true }, max(lan, wan.CallTimeout), 1},
			{"it still hangs", func() {}, lan + wan.MaxRoundTrip, 1},
			{"it is back", func() { far.Hangs, far.Slow = false, wan.MaxRoundTrip }, wan.MaxRoundTrip, 0},
			{"another new connection", func() { far.Slow = 3 * wan.MaxRoundTrip }, 3 * wan.MaxRoundTrip, 0},
			{"it is dead", func() { far.Slow, far.Hangs, far.Alive = 0, true, false }, 0, 1},
		} {
			f.Set(step.change)
			began := time.Now()
			status := decode[wire.Status](t, s.do(t, request{method: "GET", path: "/v1/status"}), 200)
			if took := time.Since(began); took != step.takes || len(status.Problems) != step.silent {
				t.Errorf("%s: took %v, want %v; problems: %+v", step.name, took, step.takes, status.Problems)
			}
		}
	})
}

func TestAdviceTellsAStoppedAgentFromAClosedPort(t *testing.T) {
	for name, c := range map[string]struct {
		alive, refuses    bool
		takes             time.Duration
		onBlock, inStatus string
	}{
		"stopped":          {false, true, 0, "systemctl start", "Start its agent, or retire"},
		"cut off":          {false, false, 0, "cluster.gossip", "7421"},
		"peer port drops":  {true, false, time.Second, "cluster.listen", "drops connections to 192.0.2.2:7420"},
		"peer port closed": {true, true, 0, "systemctl start", "rejects connections to 192.0.2.2:7420"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, "n2")
			f.Apply(fsm.Batch{Ops: onNode("web", "n2", "52:54:00:00:00:02", "acme", "203.0.113.2")})
			s, n2, began := newServer(t, f), f.Peers["n2"], time.Now()
			f.Set(func() { n2.Address, n2.Alive, n2.Down, n2.Hangs = "192.0.2.2:7420", c.alive, c.refuses, true })
			write := request{method: "POST", path: "/v1/blocks?wait=enforced&timeout=1s", body: `{"target":{"vm":"web"}}`}
			open := decode[wire.Block](t, s.do(t, write), 202).NotCutOff[0]
			if took := time.Since(began); took != c.takes || !strings.Contains(open.Why, c.onBlock) || open.WhyCode != wire.WhyAgentSilent {
				t.Errorf("%s: after %v, the block says %+v", name, took, open)
			}
			problem := decode[wire.Status](t, s.do(t, request{method: "GET", path: "/v1/status"}), 200).Problems[0].Text
			if !strings.Contains(problem, c.inStatus) || strings.Contains(strings.ToLower(problem), "retire") == c.alive {
				t.Errorf("%s: the status says %q", name, problem)
			}
		})
	}
}
