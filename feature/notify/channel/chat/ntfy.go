package chat

import (
	"net/url"
	"strings"

	"github.com/palisade/palisade/feature/notify/channel"
)

// ntfy recognizes topics: ntfy://HOST/TOPIC, or ntfy+plain://HOST/TOPIC for servers without TLS. See
// https://docs.ntfy.sh/publish/#publish-as-json
func ntfy(u *url.URL) *Chat {
	scheme := map[string]string{"ntfy": "https", "ntfy+plain": "http"}[u.Scheme]
	if isWeb(u) && u.Host == "ntfy.sh" {
		scheme = "https"
	}
	topic := strings.Trim(u.Path, "/")
	if scheme == "" || topic == "" {
		return nil
	}
	to := &url.URL{Scheme: scheme, User: u.User, Host: u.Host, Path: "/"}
	return &Chat{Service: "ntfy", URL: to, document: func(m channel.Message) any {
		return map[string]string{"topic": topic, "title": channel.Brief(m.Subject), "message": m.Text}
	}}
}
