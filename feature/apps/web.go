package apps

import (
	"errors"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// webConfig is the part of the section [apps] that is about host names.
type webConfig struct {
	// Domain makes the app "shop" answer at shop.DOMAIN, over HTTPS. DNS must lead all names below it to the fronts. Empty: visitors use the
	// addresses and ports of fronts.
	Domain string `toml:"domain"`
	// With DNSServer (host:port, RFC 2136) or DNSCommand, one certificate is for all names below Domain. Otherwise each name has its own.
	DNSServer  string   `toml:"dns_server"`
	DNSKeyFile string   `toml:"dns_key_file"` // as tsig-keygen prints it
	DNSCommand []string `toml:"dns_command"`
	// Resolver (host:port) is asked whether customers' names lead here. Empty: the name servers of the node.
	Resolver string `toml:"resolver"`
	// ACME is the directory of the certificate authority, and ACMERoots a PEM file with the root certificates by which the authority's API is
	// verified.
	ACME      string `toml:"acme"`
	ACMERoots string `toml:"acme_roots"`
}

func (c *webConfig) validate() error {
	if c.Domain != "" {
		name, err := domain.Name(c.Domain)
		if err != nil {
			return errors.New("domain: " + err.Error())
		}
		c.Domain = name
	}
	for key, address := range map[string]*string{"dns_server": &c.DNSServer, "resolver": &c.Resolver} {
		if *address == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(*address); err != nil {
			*address = net.JoinHostPort(strings.Trim(*address, "[]"), "53")
		}
		if host, port, err := net.SplitHostPort(*address); err != nil || host == "" || port == "" {
			return errors.New(key + `: is not an address, such as "192.0.2.53" or "ns1.example.net:53"`)
		}
	}
	switch {
	case c.DNSServer != "" && len(c.DNSCommand) > 0:
		return errors.New("dns_command: is set as well as dns_server; keep one of them")
	case len(c.DNSCommand) > 0 && !filepath.IsAbs(c.DNSCommand[0]):
		return errors.New("dns_command: does not begin with the absolute path of a program")
	case c.ACME != "" && !strings.HasPrefix(c.ACME, "https://"):
		return errors.New("acme: is not an https URL")
	}
	return nil
}

// records returns the means to write the DNS records by which this node proves to an authority that Domain is the fleet's; nil if none is
// configured.
func (c *webConfig) records() domain.Records {
	switch {
	case c.DNSServer != "":
		return &domain.Server{Address: c.DNSServer, KeyFile: c.DNSKeyFile}
	case len(c.DNSCommand) > 0:
		return domain.Command(c.DNSCommand)
	}
	return nil
}

func (c *webConfig) issuerOptions() issuerOptions {
	return issuerOptions{Domain: c.Domain, Resolver: c.Resolver, ACME: c.ACME, ACMERoots: c.ACMERoots, Records: c.records()}
}

// securePort is the port at which visitors reach the host names of all apps.
const securePort = 443

// The kinds of objects about host names.
const (
	kindWeb         = "app_web"         // Web, with the id webID
	kindDomain      = "app_domain"      // Domain, by its name
	kindCertificate = "app_certificate" // Certificate, by the name that it is for
	webID           = "fleet"
)

// Web has the settings about host names that all nodes must agree on. The leader writes it from its config. If each node used its own
// config, nodes with an old one would give other settings to fronts.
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
	Name     string `json:"-"`
	revision uint64 `json:"-"`

	App     string    `json:"app"`
	Account string    `json:"account,omitempty"`
	Proven  time.Time `json:"proven,omitzero"` // since when DNS leads it to the app; zero: not yet
	// Free is the time from which an app of another account can take the name. When the app is stopped, Free is set to some weeks later,
	// because the DNS record may still lead here.
	Free time.Time `json:"free,omitzero"`
}

// Certificate is a certificate with its key.
type Certificate struct {
	Name     string `json:"-"`
	revision uint64 `json:"-"`

	Chain  [][]byte  `json:"chain"` // DER
	ACME   string    `json:"acme"`  // the authority's directory
	Until  time.Time `json:"until"`
	Renew  time.Time `json:"renew"`
	Sealed []byte    `json:"sealed"` // the key, PKCS #8
	// Hosts has a copy of the key for each front that needs it, encrypted for that front as hostapi.SiteCertificate.Key, by the host's id.
	Hosts map[string][]byte `json:"hosts,omitempty"`
}

func (c *catalog) readWeb(v *fsm.View) {
	c.web, _ = feature.GetObject[Web](v, kindWeb, webID)
	c.domains, c.domainsOf, c.certificates = map[string]*Domain{}, map[string][]*Domain{}, map[string]*Certificate{}
	for o, d := range feature.Objects[Domain](v, kindDomain) {
		d.Name, d.revision = o.ID, o.Revision
		c.domains[d.Name] = &d
		c.domainsOf[d.App] = append(c.domainsOf[d.App], &d)
	}
	for o, certificate := range feature.Objects[Certificate](v, kindCertificate) {
		certificate.Name, certificate.revision = o.ID, o.Revision
		c.certificates[certificate.Name] = &certificate
	}
}

// ownName returns the name below the fleet's domain that leads to an app, or "".
func (c *catalog) ownName(a *App) string {
	if c.web.Domain == "" {
		return ""
	}
	return a.ID + "." + c.web.Domain
}

// names returns the host names at which visitors reach an app: the fleet's first, then those that customers have proven.
func (c *catalog) names(a *App) []string {
	var all []string
	if own := c.ownName(a); own != "" && !a.Worker {
		all = append(all, own)
	}
	for _, d := range c.domainsOf[a.ID] {
		if !d.Proven.IsZero() && d.Free.IsZero() {
			all = append(all, d.Name)
		}
	}
	return all
}

// certificateOf returns the name of the certificate for a host name.
func (c *catalog) certificateOf(name string) string {
	if _, parent, _ := strings.Cut(name, "."); c.web.Wildcard && parent == c.web.Domain {
		return parent
	}
	return name
}

// certificatesFor returns the certificates for the domains of a host's fronts, without those that are not issued yet, or whose keys are not
// encrypted for this host yet.
func (c *catalog) certificatesFor(host string, fronts []hostapi.Front) []hostapi.SiteCertificate {
	needed := map[string]bool{}
	for _, f := range fronts {
		for _, name := range f.Domains {
			needed[c.certificateOf(name)] = true
		}
	}
	var all []hostapi.SiteCertificate
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		if certificate := c.certificates[name]; certificate != nil && certificate.Hosts[host] != nil {
			all = append(all, hostapi.SiteCertificate{ID: name, Chain: certificate.Chain, Key: certificate.Hosts[host]})
		}
	}
	return all
}
