package agent

import (
	"maps"

	"github.com/palisade/palisade/internal/sharedconfig"
	"github.com/palisade/palisade/pki"
)

// SharedKeys returns the keys that must be equal on all nodes.
func (c *Config) SharedKeys() sharedconfig.Keys {
	keys := sharedconfig.Keys{"cluster.certificate_lifetime": sharedconfig.Text(c.Cluster.CertificateLifetime.Duration, pki.LeafLifetime)}
	for _, f := range c.Features {
		if section, ok := f.Config.(sharedconfig.Section); ok {
			maps.Copy(keys, section.SharedKeys())
		}
	}
	return keys
}
