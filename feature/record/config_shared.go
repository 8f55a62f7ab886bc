package record

import (
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/sharedconfig"
)

const keepKey, keepLayout = "record.keep_days", "%d %d %d %d"

// SharedKeys implements sharedconfig.Section.
func (c *Config) SharedKeys() sharedconfig.Keys {
	if c.Address == "" {
		return nil
	}
	keys := sharedconfig.Keys{"record.address": c.Address, "record.database": sharedconfig.Text(c.Database, defaults().Database)}
	if c.local() { // the other nodes reach the same server at another address
		keys["record.address"] = sharedconfig.Any
	}
	if k := c.Keep; k != defaults().Keep {
		keys[keepKey] = fmt.Sprintf(keepLayout, k.Minutes, k.FiveMinutes, k.Hours, k.Health)
	}
	return keys
}

// fleetKeep returns the fleet's keep_days. If only some nodes have ever set it, everything is kept.
func (c *Config) fleetKeep(view *fsm.View) (k Keep) {
	text, agreed := sharedconfig.Lookup(view, keepKey, c.SharedKeys())
	if text == "" {
		return defaults().Keep
	}
	if _, err := fmt.Sscanf(text, keepLayout, &k.Minutes, &k.FiveMinutes, &k.Hours, &k.Health); err != nil || !agreed {
		return Keep{}
	}
	return k
}
