package agent

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/hook"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/pki"
)

const defaultAuditDays = 400

func (c *Config) setDefaults() {
	c.DataDir = cmp.Or(c.DataDir, hook.DefaultDataDir)
	c.Node.Name = cmp.Or(c.Node.Name, c.Node.ID)
	c.Cluster.CertificateLifetime.Duration = cmp.Or(c.Cluster.CertificateLifetime.Duration, pki.LeafLifetime)
	c.API.Socket = cmp.Or(c.API.Socket, hook.DefaultSocket)
	c.Inventory.setDefaults()
	c.Redirect.Port = cmp.Or(c.Redirect.Port, 8079)
	c.Audit.KeepDays = cmp.Or(c.Audit.KeepDays, defaultAuditDays)
	c.Audit.MaxBytes = cmp.Or(c.Audit.MaxBytes, audit.DefaultMaxBytes)
	c.Canary.Mode = cmp.Or(c.Canary.Mode, canaryOn)
	c.Log.Level = cmp.Or(c.Log.Level, "info")
	c.Log.Format = cmp.Or(c.Log.Format, "text")
}

func (c *Config) validate() error {
	var errs []error
	bad := func(key, format string, args ...any) {
		errs = append(errs, fmt.Errorf("%s: %w", key, fmt.Errorf(format, args...)))
	}
	if c.Node.ID == "" {
		bad("node.id", "is missing; give this node a name that no other node has ever had")
	}
	for i, g := range c.Node.Guards {
		if masked, set := g.HostBits(); set {
			bad(fmt.Sprintf("node.guards[%d]", i), "%s has host bits set; the prefix would be %s", g, masked)
		}
	}
	validateDisabled(c.Node.DisabledFeatures, c.Features, bad)
	c.Cluster.validate(bad)
	const mostDays = 36_500
	if c.Audit.KeepDays < 1 || c.Audit.KeepDays > mostDays {
		bad("audit.keep_days", "is %d; give 1 to %d days", c.Audit.KeepDays, mostDays)
	}
	if c.Audit.MaxBytes < 1<<20 {
		bad("audit.max_bytes", "is %d; give at least %d (1 MiB)", c.Audit.MaxBytes, 1<<20)
	}
	c.API.validate(bad)
	c.Inventory.validate(bad)
	if c.Canary.Mode != canaryOn && c.Canary.Mode != canaryOff {
		bad("canary.mode", "%q is neither %s nor %s", c.Canary.Mode, canaryOn, canaryOff)
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		bad("log.level", "%q is not one of debug, info, warn, error", c.Log.Level)
	}
	if c.Log.Format != "text" && c.Log.Format != "json" {
		bad("log.format", "%q is neither text nor json", c.Log.Format)
	}
	return errors.Join(append(errs, validateFeatures(c.Features)...)...)
}

func (c *ClusterConfig) validate(bad func(key, format string, args ...any)) {
	const shortest, longest = 10 * time.Second, 825 * 24 * time.Hour
	if l := c.CertificateLifetime.Duration; l < shortest || l > longest {
		bad("cluster.certificate_lifetime", "is %s; give %s to %s", l, shortest, longest)
	}
	if c.Advertise != "" {
		if a, err := netip.ParseAddr(c.Advertise); err != nil || a.Zone() != "" {
			bad("cluster.advertise", "%q is not an address such as \"10.0.0.1\"", c.Advertise)
			return
		}
	}
	for i, s := range []string{c.Listen, c.Gossip} {
		key := []string{"cluster.listen", "cluster.gossip"}[i]
		if ap, err := netip.ParseAddrPort(s); err != nil {
			bad(key, "%q is not address:port, for example \"10.0.0.1:742%d\"", s, i)
		} else if ap.Addr().IsUnspecified() && c.Advertise == "" {
			bad(key, "%s stands for all addresses of this node; set cluster.advertise to the one at which the other nodes reach it", ap.Addr())
		}
	}
	if a, err := netip.ParseAddr(c.Advertise); err == nil && a.IsUnspecified() {
		bad("cluster.advertise", "%s is not an address at which the other nodes can reach this one", a)
	}
}

func (a *APIConfig) validate(bad func(key, format string, args ...any)) {
	for i, p := range a.Proxies {
		if masked, set := p.HostBits(); set {
			bad(fmt.Sprintf("api.proxies[%d]", i), "%s has host bits set; the network would be %s", p, masked)
		}
	}
	if (a.TLSCert == "") != (a.TLSKey == "") {
		bad("api.tls_cert", "tls_cert and tls_key go together")
	}
	if a.Listen != "" {
		if _, err := netip.ParseAddrPort(a.Listen); err != nil {
			bad("api.listen", "%q is not address:port, for example \"127.0.0.1:8440\"", a.Listen)
		}
	}
	if a.Advertise != "" {
		if err := fsm.CheckAddress(a.Advertise); err != nil {
			bad("api.advertise", "%s", err)
		}
	}
	a.OIDC.validate(bad)
}
