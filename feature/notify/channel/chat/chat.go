// Package chat writes messages into chats. Each service has a file, with the form of its addresses, its requests and its refusals.
package chat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/util/outbound"
)

// Chat is a channel, group or topic of a service.
type Chat struct {
	Service string
	URL     *url.URL // of the requests, with its secrets
	Net     *outbound.Network
	Inner   bool // the host was in the fleet's own networks when the address was set

	document func(m channel.Message) any // what is posted
	gone     *regexp.Regexp              // finds answers that say that the chat, or the right to write there, is gone
	agent    string                      // the header User-Agent, if the service requires one
}

// maxWait bounds the wait that a chat can ask for. Staff get their alerts there, and a request too many is the smaller harm.
const maxWait = 10 * time.Minute

// Find returns the chat with this address: the URL that its service shows, or one of the form SERVICE://….
func Find(address string) (*Chat, error) {
	u, err := url.Parse(address)
	if err == nil && u.Host != "" {
		for _, service := range []func(*url.URL) *Chat{slack, discord, teams, telegram, ntfy, mattermost} {
			if c := service(u); c != nil {
				return c, nil
			}
		}
	}
	return nil, errors.New("want the webhook's URL from Slack, Discord, Mattermost or Microsoft Teams, " +
		"telegram://BOT-TOKEN@CHAT-ID or ntfy://HOST/TOPIC")
}

// Send implements channel.Channel.
func (c *Chat) Send(ctx context.Context, m channel.Message) (answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, channel.Timeout)
	defer cancel()
	m.Text = strings.TrimSpace(m.Text)
	body, err := json.Marshal(c.document(m))
	if err != nil {
		return "", err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL.String(), bytes.NewReader(body))
	if err != nil {
		return "", channel.WithoutURL(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if c.agent != "" {
		req.Header.Set("User-Agent", c.agent)
	}
	server := outbound.Server{Host: c.URL.Hostname(), Inner: c.Inner, Plain: c.URL.Scheme == "http"}
	answer, _, err = channel.Request(c.Net, server, req, c.gone)
	if later, ok := errors.AsType[*channel.LaterError](err); ok {
		later.After = min(later.After, maxWait)
	}
	return answer, err
}

// withoutLinks breaks the links in a text for a service that reads Markdown. The name of a VM could otherwise show one address and lead to
// another.
func withoutLinks(text string) string { return strings.ReplaceAll(text, "](", "]\u200b(") }

func isWeb(u *url.URL) bool { return u.Scheme == "https" || u.Scheme == "http" }
