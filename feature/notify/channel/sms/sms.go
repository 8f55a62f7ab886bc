// Package sms hands text messages over to providers, by SMPP or HTTP requests.
package sms

import (
	"context"
	"net/url"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/util/outbound"
)

// Provider is a server that sends SMS to phones.
type Provider struct {
	URL    *url.URL
	From   string // the number or name that a message shows as its sender
	Body   string // of an HTTP request, with {to} and {text}; without it the request is a GET
	Bearer string // token for the Authorization header of an HTTP request; empty: none
	Expect string // text that the answer to an HTTP request has if the provider took the message; empty: the status is enough
	Plain  bool   // messages by smpp, which is not encrypted, may pass through foreign networks
	Net    *outbound.Network
	Inner  bool // the host was in the fleet's own networks when the URL was set
	// Sessions are shared by all SMPP providers.
	Sessions *Sessions
}

// Send implements channel.Channel.
func (p *Provider) Send(ctx context.Context, m channel.Message) (answer string, err error) {
	if p.URL.Scheme == "smpp" || p.URL.Scheme == "smpps" {
		return p.smpp(ctx, m)
	}
	ctx, cancel := context.WithTimeout(ctx, channel.Timeout)
	defer cancel()
	return p.http(ctx, m)
}

func (p *Provider) server(plain bool) outbound.Server {
	return outbound.Server{Host: p.URL.Hostname(), Inner: p.Inner, Plain: plain}
}
