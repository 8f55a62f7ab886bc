package apps

import (
	"errors"
	"net"
	"path/filepath"
	"strings"

	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/certs"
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

func (c *webConfig) issuerOptions() certs.Options {
	return certs.Options{Domain: c.Domain, Resolver: c.Resolver, ACME: c.ACME, ACMERoots: c.ACMERoots, Records: c.records()}
}

// securePort is the port at which visitors reach the host names of all apps.
const securePort = 443
