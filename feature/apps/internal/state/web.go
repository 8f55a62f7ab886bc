package state

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Web has the settings about host names that all nodes must agree on. The leader writes it from the shared config keys. If each node used
// its own config, nodes with an old one would give other settings to fronts.
type Web struct {
	Domain string `json:"domain,omitempty"`
	// Wildcard: the certificate named Domain is for all names below it.
	Wildcard   bool   `json:"wildcard,omitempty"`
	Thumbprint string `json:"thumbprint"`     // see hostapi.Assignments
	Sealed     []byte `json:"sealed"`         // the key of the account at the certificate authority, PKCS #8
	ACME       string `json:"acme,omitempty"` // directory of the authority that certificates come from
}

// Domain is a host name of a customer that leads to an app.
type Domain struct {
	Name   string      `json:"-"`
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new

	App     string    `json:"app"`
	Account string    `json:"account,omitempty"`
	Proven  time.Time `json:"proven,omitzero"` // since when DNS leads it to the app; zero: not yet
	// Free is the time from which an app of another account can take the name. When the app is stopped, Free is set to some weeks later,
	// because the DNS record may still lead here.
	Free time.Time `json:"free,omitzero"`
}

// Certificate is a certificate with its key.
type Certificate struct {
	Name   string      `json:"-"`
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new

	Chain  [][]byte  `json:"chain"` // DER
	ACME   string    `json:"acme"`  // the authority's directory
	Until  time.Time `json:"until"`
	Renew  time.Time `json:"renew"`
	Sealed []byte    `json:"sealed"` // the key, PKCS #8
	// Hosts has a copy of the key for each front that needs it, encrypted for that front as hostapi.SiteCertificate.Key, by the host's id.
	Hosts map[string][]byte `json:"hosts,omitempty"`
}

// OwnName returns the name below the fleet's domain that leads to an app, or "".
func (c *Catalog) OwnName(a *App) string {
	if c.Web.Domain == "" {
		return ""
	}
	return a.ID + "." + c.Web.Domain
}

// Names returns the host names at which visitors reach an app: the fleet's first, then those that customers have proven.
func (c *Catalog) Names(a *App) []string {
	var all []string
	if own := c.OwnName(a); own != "" && !a.Worker {
		all = append(all, own)
	}
	for _, d := range c.DomainsOf[a.ID] {
		if !d.Proven.IsZero() && d.Free.IsZero() {
			all = append(all, d.Name)
		}
	}
	return all
}

// CertificateOf returns the name of the certificate for a host name.
func (c *Catalog) CertificateOf(name string) string {
	if _, parent, _ := strings.Cut(name, "."); c.Web.Wildcard && parent == c.Web.Domain {
		return parent
	}
	return name
}

// AccountOf returns the account that has a host name. It prefers the app's account, because Domain.Account is updated a moment after a
// transfer.
func (c *Catalog) AccountOf(d *Domain) string {
	if a := c.Apps[d.App]; a != nil && d.Free.IsZero() {
		return a.Account
	}
	return d.Account
}

// HostNames returns the fleet's domain and all host names of the catalog's apps, proven or not.
func (c *Catalog) HostNames() []string {
	names := slices.Collect(maps.Keys(c.Domains))
	if c.Web.Domain == "" {
		return names
	}
	for _, a := range c.Apps {
		names = append(names, c.OwnName(a))
	}
	return append(names, c.Web.Domain)
}
