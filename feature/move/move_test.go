package move

import (
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
)

// TestANodeWithoutLinksServesTheFleet: a node that makes no links can be the leader, which removes links of other nodes and carries out
// policies.
func TestANodeWithoutLinksServesTheFleet(t *testing.T) {
	f := New()
	f.Config.(*Config).Mode = off
	p := f.New(feature.Node{})
	if len(p.Leading) == 0 || len(p.Steps) == 0 || p.VMDetail == nil || feature.Find[feature.Tunnels](p.Extras).NeededBy == nil ||
		len(p.Routes) == 0 {
		t.Errorf("the parts are %+v", p)
	}
	if len(p.Loops) > 0 || feature.Find[feature.Tunnels](p.Extras).Arriving != nil {
		t.Error("the node makes links")
	}
}

func TestMigrationsMustBeSwitchedOn(t *testing.T) {
	for cfg, want := range map[*Config]bool{{Mode: on}: false, {Mode: on, Migrate: true}: true, {Mode: off, Migrate: true}: false} {
		if cfg.migrates() != want {
			t.Errorf("%+v: want %t", cfg, want)
		}
	}
}
