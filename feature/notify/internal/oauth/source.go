package oauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	"golang.org/x/oauth2/jwt"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/util/outbound"
)

const (
	requestTimeout = 15 * time.Second
	// renewBefore is how long before its expiry a token is replaced. A mail server may take minutes before it asks for the login.
	renewBefore = 5 * time.Minute
)

// Source gets access tokens for one mailbox, and reuses each until shortly before it expires. It is safe for concurrent use.
type Source struct {
	credentials Credentials
	mailbox     string
	network     *outbound.Network

	lock   chan struct{} // held during a request, so that mails that are sent together share one token
	cached atomic.Pointer[oauth2.Token]
}

// NewSource returns a source for credentials from Parse. It does not contact the provider.
func NewSource(c Credentials, mailbox string, network *outbound.Network) *Source {
	return &Source{credentials: c, mailbox: mailbox, network: network, lock: make(chan struct{}, 1)}
}

// Token returns a valid access token. An error quotes the provider, so the caller must remove Credentials.Secrets from it.
func (s *Source) Token(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return "", explain(ctx.Err())
	}
	if token := s.cached.Load(); token != nil && time.Until(token.Expiry) > renewBefore {
		return token.AccessToken, nil
	}
	token, err := s.request(ctx)
	if err != nil {
		return "", explain(err)
	}
	if token.AccessToken == "" {
		return "", errors.New("no OAuth token: the provider's response has none")
	}
	s.cached.Store(token)
	return token.AccessToken, nil
}

// Discard makes the next call of Token ask the provider again.
func (s *Source) Discard() { s.cached.Store(nil) }

func (s *Source) request(ctx context.Context) (*oauth2.Token, error) {
	client := &http.Client{
		Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
			// Package jwt sends its request without the context.
			return s.network.Client(outbound.Server{Host: r.URL.Hostname()}, 0).Transport.RoundTrip(r.WithContext(ctx))
		}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // the secret goes to no other URL
	}
	withClient, c := context.WithValue(ctx, oauth2.HTTPClient, client), &s.credentials
	switch c.Type {
	case serviceAccount:
		config := jwt.Config{
			Email: c.ClientEmail, PrivateKey: []byte(c.PrivateKey), PrivateKeyID: c.PrivateKeyID,
			Subject: s.mailbox, Scopes: []string{c.Scope}, TokenURL: c.TokenURI,
		}
		return config.TokenSource(withClient).Token()
	case authorizedUser:
		config := oauth2.Config{
			ClientID: c.ClientID, ClientSecret: c.ClientSecret,
			Endpoint: oauth2.Endpoint{TokenURL: c.TokenURI, AuthStyle: oauth2.AuthStyleInParams},
		}
		return config.TokenSource(withClient, &oauth2.Token{RefreshToken: c.RefreshToken}).Token()
	default:
		config := clientcredentials.Config{
			ClientID: c.ClientID, ClientSecret: c.ClientSecret,
			Scopes: []string{c.Scope}, TokenURL: c.TokenURI, AuthStyle: oauth2.AuthStyleInParams,
		}
		return config.Token(withClient)
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// explain returns an error of one line with the provider's reason, such as an expired client secret.
func explain(err error) error {
	refused, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return fmt.Errorf("no OAuth token: %w", channel.WithoutURL(err))
	}
	var reason struct {
		Code        string `json:"error"`
		Description string `json:"error_description"`
	}
	if json.Unmarshal(refused.Body, &reason) != nil || reason.Code == "" {
		return errors.New("no OAuth token: the provider responds with " + refused.Response.Status)
	}
	return errors.New("no OAuth token: " + channel.Brief(reason.Code+" "+reason.Description))
}
