package notify

import (
	"context"
	"errors"
	"net/url"
	"strconv"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/chat"
	"github.com/palisade/palisade/feature/notify/channel/email"
	"github.com/palisade/palisade/feature/notify/channel/sms"
	"github.com/palisade/palisade/feature/notify/channel/webhook"
	"github.com/palisade/palisade/fsm"
)

// wayThrough returns the way through a channel for one message.
func (s *sender) wayThrough(ctx context.Context, o *fsm.Object, g *sealedChannel, a attempt) (*way, error) {
	u, err := parse(s.node.Secrets, o.ID, g)
	if err != nil {
		return nil, err
	}
	if u.Scheme == "gammu" {
		return &way{name: o.ID, Channel: &distantPhone{s.node, u.Hostname()}}, nil
	}
	body, err := g.body(s.node.Secrets, o.ID)
	if err != nil {
		return nil, err
	}
	inner, err := s.isInner(ctx, o, u)
	if err != nil {
		return nil, err
	}
	out := &way{name: o.ID, secrets: secretsOf(u, body)}
	state := s.channels.get(s.node.View(), o)
	if g.medium() == channel.Email {
		server := email.Server{URL: u, From: g.From, Net: s.network, Inner: inner, Hurry: a.hurry, Sessions: &state.sessions}
		if a.test { // it has to check the login, and idle connections count toward the server's limit
			state.sessions.Close()
			server.Sessions = nil
		}
		out.Channel = &server
		if g.OAuth != "" {
			if out.Channel, err = s.withOAuth(o, g, server); err != nil {
				return nil, err
			}
		}
	} else {
		token, err := g.bearer(s.node.Secrets, o.ID)
		if err != nil {
			return nil, err
		}
		if token != "" {
			out.secrets = append(secretTexts{token}, out.secrets...) // first, because it may contain one of the others
		}
		out.Channel = &sms.Provider{
			URL: u, From: g.From, Body: body, Expect: g.Expect, Plain: g.plain(), Net: s.network, Inner: inner, Sessions: &s.sessions,
			Bearer: token,
		}
	}
	if limit := g.connectionLimit(); limit > 0 {
		out.Channel = &limitedChannel{channel: out.Channel, state: state, limit: limit, attempt: a, now: s.node.Now}
	}
	return out, nil
}

// wayTo returns the way to a recipient that needs no channel: a program or a chat.
func (s *sender) wayTo(ctx context.Context, o *fsm.Object, to *sealedRecipient) (*way, error) {
	address, err := feature.OpenAddress(s.node.Secrets, sealAddress, o.ID, to.url())
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(address)
	if err != nil {
		return nil, errors.New("the URL can't be read") // without err, which has the URL with its secrets
	}
	if to.Channel == channel.Chat {
		c, err := chat.Find(address)
		if err != nil {
			return nil, err
		}
		c.Net = s.network
		c.Inner, err = s.isInner(ctx, o, c.URL)
		return &way{c.Service, c, append(secretsOf(u, ""), secretsOf(c.URL, "")...)}, err
	}
	key, err := to.key(s.node.Secrets, o.ID)
	if err != nil {
		return nil, err
	}
	inner, err := s.isInner(ctx, o, u)
	return &way{to.Channel, &webhook.Program{URL: u, Key: key, Net: s.network, Inner: inner}, secretsOf(u, "")}, err
}

// several reports whether there is more than one channel for a medium.
func several(view *fsm.View, medium string) bool {
	n := 0
	for _, g := range kindChannel.All(view) {
		if g.medium() == medium {
			n++
		}
	}
	return n > 1
}

// isInner reports whether the server of a channel or recipient was in the fleet's own networks when the URL was set.
func (s *sender) isInner(ctx context.Context, o *fsm.Object, u *url.URL) (bool, error) {
	return s.node.Inner(ctx, named(s.node, o, u.Hostname()), s.network.Inner)
}

// named returns what Node.Inner needs to know about the URL of a channel or recipient.
func named(n feature.Node, o *fsm.Object, host string) feature.NamedURL {
	return feature.NamedURL{Sort: o.Kind, ID: o.ID, Set: strconv.FormatUint(o.Revision, 10), Host: host, Exists: func(id string) bool {
		_, known := n.View().Object(o.Kind, id)
		return known
	}}
}

// parse returns the URL of a channel with its secrets.
func parse(s feature.Secrets, id string, g *sealedChannel) (*url.URL, error) {
	whole, err := feature.OpenAddress(s, sealChannel, id, g.url())
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(whole)
	if err != nil {
		return nil, errors.New("the URL can't be read") // without err, which has the URL with its secrets
	}
	return u, nil
}
