package agent

import (
	"cmp"
	"maps"

	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/util/configtype"
)

// SharedKeys returns the keys that must be equal on all nodes.
func (c *Config) SharedKeys() sharedconfig.Keys {
	keys := sharedconfig.Keys{
		"cluster.certificate_lifetime": sharedconfig.Text(c.Cluster.CertificateLifetime.Duration, pki.LeafLifetime),
		"api.proxies":                  sharedconfig.Digest(configtype.Prefixes(c.API.Proxies)),
		"audit.keep_days":              sharedconfig.Text(c.Audit.KeepDays, defaultAuditDays),
	}
	maps.Copy(keys, c.API.OIDC.sharedKeys())
	for _, f := range c.Features {
		if section, ok := f.Config.(sharedconfig.Section); ok {
			maps.Copy(keys, section.SharedKeys())
		}
	}
	return keys
}

// sharedKeys has all keys but redirect_url, which names the node. The others have no effect without an issuer.
func (c *OIDCConfig) sharedKeys() sharedconfig.Keys {
	if c.Issuer == "" {
		return nil
	}
	var roles [][2]string
	for value, role := range c.Scopes {
		roles = append(roles, [2]string{value, role})
	}
	keys := sharedconfig.Keys{
		"api.oidc.issuer":             sharedconfig.Digest([]string{c.Issuer}),
		"api.oidc.client_id":          sharedconfig.Digest([]string{c.ClientID}),
		"api.oidc.client_secret_file": sharedconfig.IfSet(c.ClientSecretFile),
		"api.oidc.ca_file":            sharedconfig.IfSet(c.CAFile),
		"api.oidc.user_claim":         sharedconfig.Text(cmp.Or(c.UserClaim, "sub"), "sub"),
		"api.oidc.role_claim":         sharedconfig.Text(cmp.Or(c.ScopeClaim, "groups"), "groups"),
		"api.oidc.roles":              sharedconfig.Digest(roles),
	}
	if scopes := sharedconfig.Digest(c.RequestScopes); scopes != sharedconfig.Digest([]string{"profile", "email"}) {
		keys["api.oidc.request_scopes"] = scopes
	}
	return keys
}
