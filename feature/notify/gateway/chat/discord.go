package chat

import (
	"net/url"
	"regexp"
	"unicode/utf16"

	"github.com/palisade/palisade/feature/notify/gateway"
)

var (
	discordWebhook = regexp.MustCompile(`^https://((canary|ptb)\.)?discord(app)?\.com/api(/v\d+)?/webhooks/\w+/[\w-]+$`)
	// discordGone has the codes for an unknown channel, an unknown webhook and an invalid token.
	discordGone = regexp.MustCompile(`"code":\s*(10003|10015|50027)\b`)
)

const (
	discordMaxContent = 2000
	discordMaxEmbed   = 4096
	discordNoPreviews = 1 << 2 // the flag SUPPRESS_EMBEDS
)

// discord recognizes the webhooks of channels.
func discord(u *url.URL) *Chat {
	if !discordWebhook.MatchString(u.Scheme + "://" + u.Host + u.Path) {
		return nil
	}
	to, query := *u, u.Query()
	query.Set("wait", "true") // otherwise Discord answers before it has saved the message
	to.RawQuery = query.Encode()
	return &Chat{Service: "discord", URL: &to, gone: discordGone, document: func(m gateway.Message) any {
		text := withoutLinks(m.Text)
		nobody := map[string][]string{"parse": {}} // a VM can be named @everyone
		units := utf16.Encode([]rune(text))
		if len(units) <= discordMaxContent {
			return map[string]any{"content": text, "allowed_mentions": nobody, "flags": discordNoPreviews}
		}
		text = string(utf16.Decode(units[:min(len(units), discordMaxEmbed)]))
		return map[string]any{"embeds": []map[string]string{{"description": text}}, "allowed_mentions": nobody}
	}}
}
