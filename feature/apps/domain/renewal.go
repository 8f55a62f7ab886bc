package domain

import (
	"context"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"
)

// RenewAt returns when a certificate is to be replaced: at a moment that its authority suggests (ARI, RFC 9773), or else after two thirds
// of its life. Authorities use the suggestion to spread renewals over time, and to have a certificate replaced before they revoke it.
// planned is the moment that an earlier call returned, or zero. It is kept unless it lies outside of the time that the authority suggests
// now.
func (a *Authority) RenewAt(ctx context.Context, leaf *x509.Certificate, planned time.Time) time.Time {
	begin, end, err := a.window(ctx, leaf)
	life := leaf.NotAfter.Sub(leaf.NotBefore)
	switch {
	case err == nil && planned.IsZero() && begin.Before(leaf.NotBefore.Add(life/3)): // a suggestion this early is ignored
	case err == nil && (planned.Before(begin) || planned.After(end)):
		return begin.Add(rand.N(end.Sub(begin)))
	case !planned.IsZero():
		return planned
	}
	return leaf.NotBefore.Add(life * 2 / 3)
}

func (a *Authority) window(ctx context.Context, leaf *x509.Certificate) (begin, end time.Time, err error) {
	var directory struct {
		RenewalInfo string `json:"renewalInfo"`
	}
	if err := a.get(ctx, a.Directory, &directory); err != nil {
		return begin, end, err
	}
	if directory.RenewalInfo == "" || len(leaf.AuthorityKeyId) == 0 {
		return begin, end, errors.New("the authority suggests no time for the renewal")
	}
	serial, err := asn1.Marshal(leaf.SerialNumber)
	if err != nil {
		return begin, end, err
	}
	var number asn1.RawValue
	if _, err := asn1.Unmarshal(serial, &number); err != nil {
		return begin, end, err
	}
	id := base64.RawURLEncoding.EncodeToString(leaf.AuthorityKeyId) + "." + base64.RawURLEncoding.EncodeToString(number.Bytes)
	var info struct {
		SuggestedWindow struct{ Start, End time.Time } `json:"suggestedWindow"`
	}
	if err := a.get(ctx, directory.RenewalInfo+"/"+id, &info); err != nil {
		return begin, end, err
	}
	begin, end = info.SuggestedWindow.Start, info.SuggestedWindow.End
	if !begin.Before(end) {
		return begin, end, errors.New("the authority suggests an empty span of time for the renewal")
	}
	return begin, end, nil
}

func (a *Authority) get(ctx context.Context, url string, out any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := a.HTTP.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", url, res.Status)
	}
	return json.NewDecoder(io.LimitReader(res.Body, 1<<20)).Decode(out)
}
