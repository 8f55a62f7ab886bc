package chat

import (
	"net/url"
	"regexp"
	"unicode/utf16"

	"github.com/palisade/palisade/feature/notify/channel"
)

var (
	discordWebhook = regexp.MustCompile(`^https://((canary|ptb)\.)?discord(app)?\.com/api(/v\d+)?(/webhooks/\w+/[\w-]+)$`)
	// discordGone has the codes for an unknown channel, an unknown webhook and an invalid token.
	discordGone = regexp.MustCompile(`"code":\s*(10003|10015|50027)\b`)
)

const (
	// discordAPI replaces the version in a URL. The URLs that Discord shows have none, and reach version 6, whose Retry-After counts
	// milliseconds.
	discordAPI = "/api/v10"
	// discordAgent has the form that Discord requires; it may block other clients.
	discordAgent = "DiscordBot (https://github.com/palisade/palisade, 1)"

	discordMaxContent = 2000
	discordMaxEmbed   = 4096
	discordNoPreviews = 1 << 2 // the flag SUPPRESS_EMBEDS
)

// discord recognizes the webhooks of channels.
func discord(u *url.URL) *Chat {
	parts := discordWebhook.FindStringSubmatch(u.Scheme + "://" + u.Host + u.Path)
	if parts == nil {
		return nil
	}
	to, query := *u, u.Query()
	to.Path, to.RawPath = discordAPI+parts[len(parts)-1], ""
	query.Set("wait", "true") // otherwise Discord answers before it has saved the message
	to.RawQuery = query.Encode()
	return &Chat{Service: "discord", URL: &to, gone: discordGone, agent: discordAgent, document: func(m channel.Message) any {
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
