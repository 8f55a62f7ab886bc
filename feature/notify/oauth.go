package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/textproto"
	"net/url"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/email"
	"github.com/palisade/palisade/feature/notify/internal/oauth"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// checkOAuth checks the OAuth credentials in a request, if it has any. u is the channel's URL.
func checkOAuth(g *Gateway, u *url.URL) error {
	_, hasPassword := u.User.Password()
	switch {
	case g.OAuth == "":
		return nil
	case u.Scheme != "smtp" && u.Scheme != "smtps":
		return api.RefuseField("body.oauth", nil, "is only for smtp and smtps URLs")
	case hasPassword || u.Query().Has("auth"):
		return api.RefuseField("body.url", nil, "a channel with OAuth has no password and no login method: want %s://%s", u.Scheme, u.Host)
	case g.OAuth == feature.Hidden:
		return nil
	}
	if _, err := oauth.Parse(g.OAuth); err != nil {
		return api.RefuseField("body.oauth", nil, "%v", err)
	}
	return nil
}

// mailbox returns the account that a channel logs in to with OAuth: the user in its URL, or else the sender.
func (g *Gateway) mailbox() string {
	u, err := url.Parse(g.URL)
	if err != nil {
		return g.From
	}
	return cmp.Or(u.User.Username(), g.From)
}

// oauthCredentials seals a channel's credentials. Stored ones are kept only for the same server and mailbox. Otherwise an admin who does
// not know them could have a token sent to another server, or use a colleague's mailbox.
func (s *screener) oauthCredentials(id string, g, previous *sealedChannel) (refused string, err error) {
	switch g.OAuth {
	case "":
	case feature.Hidden:
		if previous.SealedOAuth == nil || server(previous.URL) != server(g.URL) || previous.mailbox() != g.mailbox() {
			return "stored OAuth credentials are kept only for the same server and mailbox: give the credentials again", nil
		}
		g.SealedOAuth = previous.SealedOAuth
	default:
		g.SealedOAuth, err = s.node.Secrets.Seal(sealOAuth, id, []byte(g.OAuth))
		g.OAuth = feature.Hidden
	}
	return "", err
}

// withOAuth returns a channel that logs in to a mail server with the OAuth credentials of g.
func (s *sender) withOAuth(o *fsm.Object, g *sealedChannel, server email.Server) (channel.Channel, error) {
	text, err := s.node.Secrets.Open(sealOAuth, o.ID, g.SealedOAuth)
	if err != nil {
		return nil, fmt.Errorf("the sealed OAuth credentials can't be opened (set the channel again): %w", err)
	}
	credentials, err := oauth.Parse(string(text))
	if err != nil {
		return nil, err
	}
	state := s.channels.get(s.node.View(), o)
	state.mu.Lock()
	defer state.mu.Unlock()
	if state.tokens == nil {
		state.tokens = oauth.NewSource(credentials, g.mailbox(), s.network)
	}
	return &oauthMail{server: server, tokens: state.tokens, secrets: credentials.Secrets()}, nil
}

// oauthMail is a mail server with an OAuth login.
type oauthMail struct {
	server  email.Server
	tokens  *oauth.Source
	secrets secretTexts
}

// Send implements channel.Channel.
func (c *oauthMail) Send(ctx context.Context, m channel.Message) (string, error) {
	token, err := c.tokens.Token(ctx)
	if err != nil {
		return "", &channel.LaterError{Answer: c.secrets.hide(err.Error()), Cause: channel.ChannelDown}
	}
	server := c.server
	server.AccessToken = token
	answer, err := server.Send(ctx, m)
	if reply, ok := errors.AsType[*textproto.Error](err); ok && reply.Code/10 == 53 {
		// The login has failed (RFC 4954). The token may be revoked, or older than a permission that an admin has just granted.
		c.tokens.Discard()
	}
	secret := secretTexts{token}
	return secret.hide(answer), secret.hideIn(err)
}
