// Package upstream makes routers outside of the fleet discard the packets of an attack. When an uplink is full, the fleet's own kernels
// can't help: the packets have to stop before it. Nodes with a section [upstream] in their config speak BGP with such a router. See
// DESIGN.md.
package upstream

import (
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/dependency"
)

// New returns the feature.
func New() feature.Feature {
	cfg := defaults()
	return feature.Feature{Name: "upstream", Config: cfg, Commands: &commands{}, Describe: describe, New: func(n feature.Node) feature.Parts {
		k := &announcer{node: n, cfg: cfg}
		topic, answer := askState.By(k.answer)
		router := func() []dependency.Server { return []dependency.Server{dependency.At("the BGP peer", cfg.Peer)} }
		return feature.Parts{
			Loops:   []feature.Loop{{Name: "BGP", Run: k.run}},
			Leading: []feature.Loop{{Name: "marks", Run: k.tidy}},
			Answers: dependency.Upstream.Declare(map[string]fsm.Answerer{topic: answer}, router),
			Problems: []feature.Problem{{
				Code: "upstream_failing", Severity: fsm.Warning, After: 30 * time.Second,
				Advice: "Check the BGP session with palisade upstream, and compare the section [upstream] of the config with the router's settings.",
				Look:   k.problem,
			}},
			Routes:   routes(),
			Extras:   feature.Extras{feature.Routers{Upstream: routers{}}},
			Steps:    []feature.Step{k.step()},
			VMDetail: api.Detail(detail),
		}
	}}
}
