package chat

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/palisade/palisade/feature/notify/channel"
)

var slackGone = regexp.MustCompile(
	`no_service|no_active_hooks|no_team|team_disabled|invalid_token|channel_not_found|channel_is_archived|action_prohibited`)

// slack recognizes incoming webhooks: https://docs.slack.dev/tools/java-slack-sdk/guides/incoming-webhooks
func slack(u *url.URL) *Chat {
	if u.Scheme != "https" || u.Host != "hooks.slack.com" && u.Host != "hooks.slack-gov.com" {
		return nil
	}
	return &Chat{Service: "slack", URL: u, gone: slackGone, document: func(m channel.Message) any {
		// Slack reads <!channel> as a call to everybody, and fetches the pages of links.
		text := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(m.Text)
		return map[string]any{"text": text, "mrkdwn": false, "unfurl_links": false}
	}}
}
