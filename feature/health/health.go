// Package health measures the node itself: cores, memory, disks, NICs and services. It reports a problem when a reading stays
// beyond its threshold. Readings are kept on the node that took them, and GET /v1/health collects them from all nodes.
package health

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
)

// New returns the feature.
func New() feature.Feature {
	cfg := defaults()
	return feature.Feature{Name: "health", Config: cfg, Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		s := newSampler()
		topic, answer := askHealth.By(s.Answer)
		loops := []feature.Loop{{Name: "readings", Run: func(ctx context.Context) error {
			return s.Run(ctx, &n, newReader(n.DataDir, cfg.Disks))
		}}, {Name: "samples", Run: func(ctx context.Context) error { return s.publish(ctx, n) }}}
		if services, named := cfg.services(); len(services) > 0 {
			loops = append(loops, feature.Loop{Name: "services", Run: func(ctx context.Context) error {
				return s.watchServices(ctx, &n, services, named)
			}})
		}
		return feature.Parts{
			Loops:    loops,
			Answers:  map[string]fsm.Answerer{topic: answer},
			Problems: problems(&cfg.Thresholds, s.Now),
			Routes: []api.Route{api.Get("/v1/health", "health", "Show the load and health of nodes", fsm.ScopeViewer,
				health, wire.CodeNotFound)},
		}
	}}
}

// question asks a node for its figures.
type question struct {
	Cores bool // with the load of each core
	// Step is the time between two points of the curves, as stepFor returns it. 0 means the shortest one, the constant step.
	Step time.Duration
}

const askHealth fsm.Question[question, Figures] = "health"

type healthInput struct {
	Node  string `query:"node" maxLength:"255" doc:"Only this node, with the load of each of its cores"`
	Since string `query:"since" maxLength:"32" default:"10m" doc:"How far back the curves go, 1m to 24h: in steps of 5 s up to 10m, of 10 s up to 1h, else of 5 min"`
}

// Health is the body of GET /v1/health.
type Health struct {
	Step   int               `json:"step" doc:"Length of a step of the curves, in seconds"`
	Nodes  []NodeHealth      `json:"nodes" nullable:"false"`
	Silent []wire.SilentNode `json:"silent" nullable:"false"`
}

// NodeHealth is the health of one node.
type NodeHealth struct {
	Node string `json:"node"`
	Figures
}

func health(ctx context.Context, f api.Fleet, in *healthInput) (*feature.Output[Health], error) {
	span, err := wire.ParseDuration(in.Since)
	if err != nil || span < time.Minute || span > fsm.DropsCoarseSpan {
		return nil, api.Refuse(wire.CodeInvalid, "since: want a duration from 1m to 24h, for example 6h")
	}
	q := question{Cores: in.Node != "", Step: stepFor(span)}
	nodes, err := f.OnlyNamed(in.Node)
	if err != nil {
		return nil, err
	}
	answers, silent := fanout.Ask(ctx, nodes, askHealth, q)
	out := Health{Step: int(q.Step / time.Second), Nodes: []NodeHealth{}, Silent: silent}
	for _, a := range answers {
		if a.Answer.CPU != nil {
			a.Answer.CPU.shorten(int(span / q.Step))
		}
		out.Nodes = append(out.Nodes, NodeHealth{a.Node, *a.Answer})
	}
	return &feature.Output[Health]{Body: out}, nil
}
