package agent

import (
	"os"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/util/configtype"
)

// dependencies returns the outside servers that the agent needs apart from its features.
func (w *wiring) dependencies() []dependency.Server {
	all := append(dependency.Resolvers(os.DirFS("/")), dependency.Proxies(os.Getenv)...)
	for _, p := range configtype.Prefixes(w.cfg.API.Proxies) {
		all = append(all, dependency.Server{Role: "a proxy of the API", Host: p.String()})
	}
	return append(all, dependency.At("the identity provider", w.cfg.API.OIDC.Issuer))
}

// namingBlocks returns checks whose texts also name the blocks that make their connections fail.
func (w *wiring) namingBlocks(checks []feature.Problem) (all []feature.Problem) {
	for _, check := range checks {
		look := check.Look
		check.Look = func(now time.Time) string {
			if problem := look(now); problem != "" {
				return dependency.Explain(w.member.store.View(), problem)
			}
			return ""
		}
		all = append(all, check)
	}
	return all
}
