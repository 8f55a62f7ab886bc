package chat

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/palisade/palisade/feature/notify/channel"
)

var (
	mattermostGone = regexp.MustCompile(`incoming_webhook\.(invalid|channel|channel_locked|permissions)\.|can_not_post_to_deleted`)
	// everybody matches words that notify all members of a channel. The name of a VM can contain such a word.
	everybody = regexp.MustCompile(`(?i)([@!])(all|channel|here)\b`)
)

// mattermost recognizes incoming webhooks by their path, because their servers can have any name:
// https://developers.mattermost.com/integrate/webhooks/incoming/
func mattermost(u *url.URL) *Chat {
	if !isWeb(u) || !strings.Contains(u.Path, "/hooks/") {
		return nil
	}
	return &Chat{Service: "mattermost", URL: u, gone: mattermostGone, document: func(m channel.Message) any {
		return map[string]string{"text": everybody.ReplaceAllString(withoutLinks(m.Text), "$1\u200b$2")}
	}}
}
