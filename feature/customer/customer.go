// Package customer serves the hoster's customers at a listener of their own: a page for each account, behind a signed link, and the routes
// that the token of an account may use. See docs/guides/customers.md.
package customer

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
)

// config is the section [customer] of the config file.
type config struct {
	// Listen is the address of the customers' listener, for example ":8443". Empty: this node has none.
	Listen string `toml:"listen"`
	// TLSCert and TLSKey are the files of its certificate. Empty: that of the API.
	TLSCert string `toml:"tls_cert"`
	TLSKey  string `toml:"tls_key"`
}

// Validate implements feature.Config.
func (c *config) Validate() error {
	if _, port, err := net.SplitHostPort(c.Listen); c.Listen != "" && (err != nil || port == "") {
		return fmt.Errorf(`listen: %q has no port; write it as in ":8443"`, c.Listen)
	}
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return errors.New("tls_cert: tls_cert and tls_key go together")
	}
	return nil
}

// New returns the feature.
func New() feature.Feature {
	cfg := &config{}
	groups := map[string]any{"account": &commands{}}
	return feature.Feature{Name: "customer", Config: cfg, Commands: &rootCmd{}, Subcommands: groups, New: func(n feature.Node) feature.Parts {
		s := &signer{node: n}
		p := &pages{node: n, visits: login.NewLimiter(time.Now)}
		topic, sign := askLink.By(s.Link)
		tokens := newTokenChecker(n)
		return feature.Parts{
			Loops:   []feature.Loop{{Name: "tokens", Run: tokens.Run}},
			Answers: map[string]fsm.Answerer{topic: sign},
			Routes:  append(slices.Concat(linkRoutes(n.Now), tokenRoutes(), languageRoutes()), fixedRoute()),
			Extras: feature.Extras{feature.CustomerSite{
				Customers: &api.Customers{Page: p.serve, Find: tokens.find, Address: cfg.Listen, TLSCert: cfg.TLSCert, TLSKey: cfg.TLSKey},
			}},
		}
	}}
}
