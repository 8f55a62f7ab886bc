package certs

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"

	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/state/sealed"
)

// The kinds of sealed keys. The issuer replaces them after a rotation of the seal key: first the account, then the certificates.
var (
	sealAccount = sealed.Declare(sealed.Kind{
		Name: "app authority account", Title: "ACME account of apps", RenewsItself: true,
		Find: sealed.In(state.WebSettings, func(w *state.Web) []byte { return w.Sealed }),
	})
	sealCertificate = sealed.Declare(sealed.Kind{
		Name: "app certificate", Title: "certificates of apps", RenewsItself: true,
		Find: sealed.In(state.Certificates, func(c *state.Certificate) []byte { return c.Sealed }),
	})
)

// accountJob is the id of the job that replaces the ACME account.
const accountJob = "account"

func (i *Issuer) outdated(kind, id string, data []byte) bool {
	outdated, _ := sealed.Outdated(i.node.Secrets, kind, id, data) // without the seal key, nothing can be replaced yet
	return outdated
}

// mustReplace reports whether a rotation has left a certificate's key outdated, and the new account is ready.
func (i *Issuer) mustReplace(c *state.Catalog, certificate *state.Certificate) bool {
	return certificate != nil && i.outdated(sealCertificate, certificate.Name, certificate.Sealed) &&
		!i.outdated(sealAccount, state.WebID, c.Web.Sealed)
}

// newAccount gives the settings a new account key.
func (i *Issuer) newAccount(w *state.Web) error {
	key, err := domain.NewKey()
	if err != nil {
		return err
	}
	if w.Thumbprint, err = domain.Thumbprint(key); err != nil {
		return err
	}
	text, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	w.Sealed, err = i.node.Secrets.Seal(sealAccount, state.WebID, text)
	return err
}

// replaceAccount deactivates an outdated account before it drops the key. The CA remembers for weeks which names an account has proven,
// so a thief could still get certificates with it.
func (i *Issuer) replaceAccount(ctx context.Context) error {
	old, _ := state.WebSettings.Object(i.node.View(), state.WebID)
	web, _ := state.WebSettings.Decode(old)
	if !i.outdated(sealAccount, state.WebID, web.Sealed) {
		return nil
	}
	authority, err := i.authority(&web)
	if err != nil {
		return err
	}
	if err := authority.Deactivate(ctx); err != nil {
		return fmt.Errorf("deactivate the old ACME account: %w", err)
	}
	if err := i.newAccount(&web); err != nil {
		return err
	}
	if _, err := i.node.Commit(ctx, "node:"+i.node.ID, state.WebSettings.Put(state.WebID, web, old)); err != nil {
		return fmt.Errorf("store the new ACME account: %s", err.Error()) // not wrapped, because try takes a conflict for success
	}
	i.lock.Lock()
	defer i.lock.Unlock()
	maps.DeleteFunc(i.jobs, func(_ string, j *job) bool { return !j.busy }) // so that renewalPause delays no replacement
	return nil
}

// revoke tries once to revoke a certificate that a rotation has replaced. A failure must not hold up the replacement.
func (i *Issuer) revoke(ctx context.Context, c *state.Catalog, old *state.Certificate) {
	authority, err := i.authority(&c.Web)
	var key []byte
	if err == nil {
		authority.Directory = old.ACME
		key, err = i.node.Secrets.Open(sealCertificate, old.Name, old.Sealed)
	}
	if err == nil {
		err = authority.Revoke(ctx, old.Chain[0], key)
	}
	if err != nil {
		i.node.Log.Warn("an old certificate could not be revoked", "name", old.Name, "valid_until", old.Until, "err", err)
	}
}

// forgetAccountJob lets the next rotation replace the account without a pause.
func (i *Issuer) forgetAccountJob() {
	i.lock.Lock()
	defer i.lock.Unlock()
	delete(i.jobs, accountJob)
}
