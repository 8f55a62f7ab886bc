package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/antispoof"
	"github.com/palisade/palisade/feature/apps"
	"github.com/palisade/palisade/feature/backups"
	"github.com/palisade/palisade/feature/billing"
	"github.com/palisade/palisade/feature/checklist"
	"github.com/palisade/palisade/feature/clock"
	"github.com/palisade/palisade/feature/customer"
	"github.com/palisade/palisade/feature/filters"
	"github.com/palisade/palisade/feature/gate"
	"github.com/palisade/palisade/feature/harms"
	"github.com/palisade/palisade/feature/health"
	"github.com/palisade/palisade/feature/keys"
	"github.com/palisade/palisade/feature/lists"
	"github.com/palisade/palisade/feature/move"
	"github.com/palisade/palisade/feature/networks"
	"github.com/palisade/palisade/feature/neutron"
	"github.com/palisade/palisade/feature/notify"
	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/feature/profiles"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/feature/recipes"
	"github.com/palisade/palisade/feature/record"
	"github.com/palisade/palisade/feature/report"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/feature/spread"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/feature/timeline"
	"github.com/palisade/palisade/feature/upgrade"
	"github.com/palisade/palisade/feature/upstream"
	"github.com/palisade/palisade/feature/watch"
)

// features returns all features of this build.
func features() []feature.Feature {
	return []feature.Feature{
		allvms.New(), response.New(), antispoof.New(), apps.New(), billing.New(), customer.New(), gate.New(), health.New(), lists.New(),
		move.New(), networks.New(), neutron.New(), notify.New(), owners.New(), quota.New(), recipes.New(), record.New(), report.New(),
		sense.New(), spread.New(), successor.New(), timeline.New(), upgrade.New(), upstream.New(), watch.New(), keys.New(),
		backups.New(), checklist.New(), clock.New(), profiles.New(), harms.New(), filters.New(),
	}
}

// groups returns the commands of this package to which features can add subcommands, by name.
func (c *rootCmd) groups() map[string]*kong.Plugins {
	return map[string]*kong.Plugins{
		"account": &c.Account.Plugins, "block": &c.Block.Plugins, "keys": &c.Keys.Plugins, "node": &c.Node.Plugins, "vm": &c.VM.Plugins,
	}
}

// addCommands adds the commands of features to the grammar.
func (c *rootCmd) addCommands(of []feature.Feature) error {
	groups := c.groups()
	for _, f := range of {
		if f.Commands != nil {
			c.Plugins = append(c.Plugins, f.Commands)
		}
		for name, commands := range f.Subcommands {
			group, known := groups[name]
			if !known {
				return fmt.Errorf("the feature %s has commands for the group %q; features can add some to %s", f.Name, name,
					strings.Join(slices.Sorted(maps.Keys(groups)), ", "))
			}
			*group = append(*group, commands)
		}
	}
	return nil
}
