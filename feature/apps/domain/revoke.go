package domain

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"net/http"

	"golang.org/x/crypto/acme"
)

func (a *Authority) client() *acme.Client {
	return &acme.Client{Key: a.Key, DirectoryURL: a.Directory, HTTPClient: a.HTTP, UserAgent: "palisade", RetryBackoff: retryPause}
}

// Deactivate closes the account permanently (RFC 8555, 7.3.6). It succeeds if the account is already closed, or was never registered.
func (a *Authority) Deactivate(ctx context.Context) error {
	c := a.client()
	account, err := c.GetReg(ctx, "") // DeactivateReg would report any failure of this look-up as a missing account
	if err == nil {
		c.KID = acme.KeyID(account.URI)
		err = c.DeactivateReg(ctx)
	}
	p, refused := errors.AsType[*acme.Error](err)
	closed := refused && p.StatusCode < http.StatusInternalServerError && p.ProblemType == "urn:ietf:params:acme:error:unauthorized"
	if err == nil || closed || errors.Is(err, acme.ErrNoAccount) {
		return nil
	}
	return explain(ctx, err)
}

// Revoke revokes a certificate (DER) as compromised. The request is signed with the certificate's key (PKCS #8), so it needs no account.
func (a *Authority) Revoke(ctx context.Context, certificate, key []byte) error {
	private, err := x509.ParsePKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	signer, _ := private.(crypto.Signer) // all keys of certificates are
	if err := a.client().RevokeCert(ctx, signer, certificate, acme.CRLReasonKeyCompromise); err != nil {
		return explain(ctx, err)
	}
	return nil
}
