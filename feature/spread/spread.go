// Package spread lets all cores of a node process the packets of NICs that have fewer receive queues than there are cores.
package spread

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/filestore"
)

const (
	off    = "off"
	byHash = "hash"
	byLoad = "load"
)

// Config is the section [spread] of the config file.
type Config struct {
	// Mode is "off", "hash" or "load"; see docs/guides/nodes.md.
	Mode string `toml:"mode"`
	// Interfaces whose packets are spread. Empty: physical NICs with fewer receive queues than cores.
	Interfaces []string `toml:"interfaces"`
}

// Validate implements feature.Config.
func (c *Config) Validate() error {
	if c.Mode != off && c.Mode != byHash && c.Mode != byLoad {
		return fmt.Errorf("mode: %q is not one of %q, %q and %q", c.Mode, off, byHash, byLoad)
	}
	for _, name := range c.Interfaces {
		if name == "" || name == "." || name == ".." || filepath.Base(name) != name {
			return fmt.Errorf("interfaces: %q is not a name of an interface", name)
		}
	}
	return nil
}

// spreads reports whether the packets of a NIC are to be spread.
func (c *Config) spreads(of *nic) bool {
	switch {
	case c.Mode == off:
		return false
	case len(c.Interfaces) > 0:
		return slices.Contains(c.Interfaces, of.name)
	}
	return len(of.queues) < len(of.near)
}

// New returns the feature.
func New() feature.Feature {
	cfg := &Config{Mode: off}
	return feature.Feature{Name: "spread", Config: cfg, Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		s := &steerer{cfg: cfg, log: n.Log, sys: "/sys", meter: newMeter("/proc"), memory: &memory{dir: n.Dir("", filestore.Limits{})}}
		topic, answer := askCores.By(s.Answer)
		return feature.Parts{
			Loops:   []feature.Loop{{Name: "cores", Run: func(ctx context.Context) error { return s.Run(ctx, &n) }}},
			Answers: map[string]fsm.Answerer{topic: answer},
			Problems: []feature.Problem{{
				Code: "spread_failing", Severity: fsm.Warning,
				Advice: "If another program or an administrator has set the cores, either take the interface out of the section [spread] of the config, or write 0 to the file that docs/guides/nodes.md names. If the agent may not write that file, restart the agent.",
				Look:   s.Problem,
			}},
			Routes: []api.Route{
				api.Get("/v1/cores", "cores", "Show which cores process the packets of NICs", api.ScopeInfrastructure, ask, wire.CodeNotFound),
			},
		}
	}}
}
