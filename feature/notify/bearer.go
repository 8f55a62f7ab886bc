package notify

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi/api"
)

// checkBearer checks the bearer token in a request, if it has one. u is the channel's URL.
func checkBearer(g *Gateway, u *url.URL) error {
	switch {
	case g.Bearer == "":
	case u.Scheme != "https" && u.Scheme != "http":
		return api.RefuseField("body.bearer", nil, "is only for https and http URLs")
	case u.User != nil:
		return api.RefuseField("body.url", nil, "a channel with a bearer token has no user or password in its URL")
	case strings.ContainsFunc(g.Bearer, func(r rune) bool { return r <= ' ' || r > '~' }):
		return api.RefuseField("body.bearer", nil, "want only the token: ASCII without spaces, and without the word Bearer")
	}
	return nil
}

// bearerToken seals a channel's token. A stored one is kept only for the same server. Otherwise an admin who does not know it could have
// it sent elsewhere.
func (s *screener) bearerToken(id string, g, previous *sealedChannel) (refused string, err error) {
	switch g.Bearer {
	case "":
	case feature.Hidden:
		if previous.SealedBearer == nil || server(previous.URL) != server(g.URL) {
			return "a stored bearer token is kept only for the same server: give the token again", nil
		}
		g.SealedBearer = previous.SealedBearer
	default:
		g.SealedBearer, err = s.node.Secrets.Seal(sealBearer, id, []byte(g.Bearer))
		g.Bearer = feature.Hidden
	}
	return "", err
}

// bearer returns the token of a channel, or "" if it has none.
func (g *sealedChannel) bearer(s feature.Secrets, id string) (string, error) {
	if g.SealedBearer == nil {
		return "", nil
	}
	token, err := s.Open(sealBearer, id, g.SealedBearer)
	if err != nil {
		return "", fmt.Errorf("the sealed bearer token can't be opened (set the channel again): %w", err)
	}
	return string(token), nil
}
