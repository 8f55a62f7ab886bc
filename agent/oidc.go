package agent

import (
	"context"
	"crypto/x509"
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/internal/util/files"
)

// OIDCConfig configures the OpenID Connect provider for logins. Without an issuer there is none.
type OIDCConfig struct {
	Issuer           string `toml:"issuer"`
	ClientID         string `toml:"client_id"`
	ClientSecretFile string `toml:"client_secret_file"` // readable by the agent alone; empty for a public client
	RedirectURL      string `toml:"redirect_url"`       // of this node's API, with the path /v1/login/oidc/callback
	CAFile           string `toml:"ca_file"`            // PEM file with the authorities that verify the provider; the system's if empty
	UserClaim        string `toml:"user_claim"`         // "sub" if empty
	ScopeClaim       string `toml:"scope_claim"`        // "groups" if empty
	// RequestScopes are the scopes to request from the provider besides "openid"; if empty, "profile" and "email".
	RequestScopes []string `toml:"request_scopes"`
	// Scopes maps values of the scope claim to scopes of the API. If a user has several, the widest applies.
	Scopes map[string]string `toml:"scopes"`
}

func (c *OIDCConfig) options() login.OIDCOptions {
	o := login.OIDCOptions{
		Issuer: c.Issuer, ClientID: c.ClientID, RedirectURL: c.RedirectURL, UserClaim: c.UserClaim, ScopeClaim: c.ScopeClaim,
		Scopes: c.Scopes, Ask: c.RequestScopes,
	}
	for _, s := range fsm.Scopes() {
		o.Order = append(o.Order, string(s))
	}
	return o
}

func (c *OIDCConfig) validate(bad func(key, format string, args ...any)) {
	if c.Issuer == "" {
		if c.ClientID != "" || len(c.Scopes) > 0 {
			bad("api.oidc.issuer", "is missing")
		}
		return
	}
	o := c.options()
	if err := o.Validate(); err != nil {
		bad("api.oidc", "%s", err)
	}
}

// readFiles implements login.OIDCOptions.Load.
func (c *OIDCConfig) readFiles() (secret string, roots *x509.CertPool, err error) {
	if c.ClientSecretFile != "" {
		if secret, err = files.ReadSecret(c.ClientSecretFile); err != nil {
			return "", nil, fmt.Errorf("api.oidc.client_secret_file: %w", err)
		}
	}
	if c.CAFile != "" {
		if roots, err = files.ReadCertPool(c.CAFile); err != nil {
			return "", nil, fmt.Errorf("api.oidc.ca_file: %w", err)
		}
	}
	return secret, roots, nil
}

// newOIDC returns nil if no provider is configured. Its files are read, and the provider is contacted, as an optional part.
func newOIDC(c OIDCConfig, optional *optionalParts) (*login.OIDC, error) {
	if c.Issuer == "" {
		return nil, nil //nolint:nilnil // no provider is a valid choice, and no error
	}
	o := c.options()
	o.Load = c.readFiles
	p, err := login.NewOIDC(o)
	if err != nil {
		return nil, fmt.Errorf("api.oidc: %w", err)
	}
	optional.add("api.oidc", func(ctx context.Context) error {
		_, _, err := p.Begin(ctx) // a login that is never finished leaves nothing behind
		return err
	})
	return p, nil
}
