package certs

import (
	"bytes"
	"context"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// wanted returns the names that need certificates, each with the fronts that need its key.
func (i *Issuer) wanted(c *state.Catalog) map[string][]string {
	all := map[string][]string{}
	if c.Web.Wildcard && c.Web.Domain != "" {
		all[c.Web.Domain] = []string{} // requested before the first app needs it, so that this app answers at once
	}
	for _, a := range c.Apps {
		for _, p := range c.OfApp[a.ID] {
			if !p.Front || c.Hosts[p.Host] == nil || c.Stopped[a.Account] != nil {
				continue
			}
			for _, name := range c.Names(a) {
				id := c.CertificateOf(name)
				if !slices.Contains(all[id], p.Host) {
					all[id] = append(all[id], p.Host)
				}
			}
		}
	}
	return all
}

// certify gets and renews certificates, and gives their keys to the fronts that need them, and to no others.
func (i *Issuer) certify(ctx context.Context, c *state.Catalog, wanted map[string][]string) error {
	now := i.node.Now()
	answered := sync.OnceValue(func() map[string]bool { return i.answered(ctx, c) })
	var failed error
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		certificate := c.Certificates[name]
		var key []byte
		if certificate != nil {
			key, _ = i.node.Secrets.Open(sealCertificate, name, certificate.Sealed) // nil if a restored fleet can't decrypt it
		}
		if key == nil || !now.Before(certificate.Renew) || certificate.ACME != c.Web.ACME || i.mustReplace(c, certificate) {
			if name == c.Web.Domain || answered()[name] { // else the authority would find no web server with this name
				i.issue(ctx, c, name, wanted[name])
			}
		}
		if key == nil {
			continue
		}
		turn := uint64(now.Unix()) / uint64(askRenewalEvery/time.Second)
		i.try(ctx, forRenewal+name, job{name: name, revision: turn}, func(ctx context.Context) error { return i.ask(ctx, c, certificate) })
		hosts, changed, err := share(c, certificate, key, wanted[name])
		if err == nil && changed {
			next := *certificate
			next.Hosts = hosts
			_, err = i.node.Commit(ctx, "node:"+i.node.ID, state.Certificates.Put(name, next, certificate.Stored))
		}
		failed = errors.Join(failed, err)
	}
	for name, certificate := range c.Certificates {
		// A certificate that no name needs is kept until it ends: it may be needed again, and authorities issue only a few a week.
		if wanted[name] == nil && now.After(certificate.Until) {
			_, err := i.node.Commit(ctx, "node:"+i.node.ID, state.Certificates.Delete(name, certificate.Stored.Revision))
			failed = errors.Join(failed, err)
		} else if wanted[name] == nil && i.mustReplace(c, certificate) {
			i.try(ctx, forRevocation+name, job{name: name}, func(ctx context.Context) error {
				i.revoke(ctx, c, certificate)
				_, err := i.node.Commit(ctx, "node:"+i.node.ID, state.Certificates.Delete(name, certificate.Stored.Revision))
				return err
			})
		}
	}
	return failed
}

// share encrypts the private key of a certificate for each of the hosts that does not have it yet, and drops the copies for all other
// hosts.
func share(c *state.Catalog, certificate *state.Certificate, key []byte, hosts []string) (all map[string][]byte, changed bool, err error) {
	all = map[string][]byte{}
	for _, id := range hosts {
		if all[id] = certificate.Hosts[id]; all[id] != nil {
			continue
		}
		changed = true
		if all[id], err = hostapi.Seal(c.Hosts[id].Key, certificate.Name,
			map[string]string{hostapi.KeyVariable: base64.StdEncoding.EncodeToString(key)}); err != nil {
			return nil, false, fmt.Errorf("the key of the certificate of %s for a host: %w", certificate.Name, err)
		}
	}
	return all, changed || len(all) != len(certificate.Hosts), nil
}

// issue gets a certificate for a name in the background.
func (i *Issuer) issue(ctx context.Context, c *state.Catalog, name string, hosts []string) {
	var records domain.Records
	if name == c.Web.Domain {
		records = i.cfg.Records
	}
	before := job{name: name}
	if previous := c.Certificates[name]; previous != nil {
		before.revision = uint64(previous.Renew.Unix())
	}
	i.try(ctx, forCertificate+name, before, func(ctx context.Context) error {
		if name == c.Web.Domain && records == nil { // the result would replace the wildcard certificate, and cover no app
			return errors.New("[apps] on the leader has neither dns_server nor dns_command")
		}
		authority, err := i.authority(&c.Web)
		if err != nil {
			return err
		}
		got, err := authority.Obtain(ctx, name, records)
		if err != nil {
			return err
		}
		key, err := x509.MarshalPKCS8PrivateKey(got.Key)
		if err != nil {
			return err
		}
		certificate := state.Certificate{Name: name, Chain: got.Chain, ACME: c.Web.ACME, Until: got.Leaf.NotAfter,
			Renew: authority.RenewAt(ctx, got.Leaf, time.Time{})}
		if certificate.Sealed, err = i.node.Secrets.Seal(sealCertificate, name, key); err != nil {
			return err
		}
		if certificate.Hosts, _, err = share(c, &certificate, key, hosts); err != nil {
			return err
		}
		_, err = i.node.Commit(ctx, "node:"+i.node.ID, state.Certificates.Put(name, certificate, nil))
		if old := c.Certificates[name]; err == nil && old != nil && i.outdated(sealCertificate, name, old.Sealed) {
			i.revoke(ctx, c, old)
		}
		return err
	})
}

// answered returns the host names at which fronts answer. It takes them from the fronts' reports.
// answer answers AskWaits. It returns nil unless this node leads.
func (i *Issuer) answered(ctx context.Context, c *state.Catalog) map[string]bool {
	names := map[string]bool{}
	for host, contact := range i.contacts.Reported(ctx) {
		for _, p := range c.OnHost[host] {
			for _, d := range contact.Places[p.ID].Domains {
				names[d.Name] = true
			}
		}
	}
	return names
}

func (i *Issuer) authority(w *state.Web) (*domain.Authority, error) {
	text, err := i.node.Secrets.Open(sealAccount, state.WebID, w.Sealed)
	if err != nil {
		return nil, err
	}
	key, err := x509.ParsePKCS8PrivateKey(text)
	if err != nil {
		return nil, err
	}
	client, err := i.client()
	if err != nil {
		return nil, fmt.Errorf("apps.acme_roots: %w", err)
	}
	return &domain.Authority{Directory: w.ACME, Key: key.(crypto.Signer), HTTP: client}, nil //nolint:forcetypeassert // all private keys are
}

// ask asks the authority when to renew a certificate, and stores the answer if it differs from the planned time.
func (i *Issuer) ask(ctx context.Context, c *state.Catalog, certificate *state.Certificate) error {
	leaf, err := x509.ParseCertificate(certificate.Chain[0])
	if err != nil {
		return err
	}
	authority, err := i.authority(&c.Web)
	if err != nil {
		return err
	}
	renew := authority.RenewAt(ctx, leaf, certificate.Renew)
	if renew.Equal(certificate.Renew) {
		return nil
	}
	// Meanwhile, the certificate may have been replaced or given to more fronts.
	o, known := state.Certificates.Object(i.node.View(), certificate.Name)
	if !known {
		return nil
	}
	now, ok := state.Certificates.Decode(o)
	if !ok || !bytes.Equal(now.Chain[0], certificate.Chain[0]) {
		return nil
	}
	now.Renew = renew
	_, err = i.node.Commit(ctx, "node:"+i.node.ID, state.Certificates.Put(certificate.Name, now, o))
	return err
}
