package notify

import (
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/util/configtype"
)

// SharedKeys implements sharedconfig.Section. Any node may have to send notifications.
func (c *Config) SharedKeys() sharedconfig.Keys {
	return sharedconfig.Keys{"notify.allow": sharedconfig.Digest(configtype.Prefixes(c.Allow))}
}
