package chat

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/notify/channel"
)

var teamsGone = regexp.MustCompile(`WorkflowNotFound|WorkflowTriggerIsNotEnabled`)

// teams recognizes the webhooks of the app Workflows in Microsoft Teams, which take adaptive cards:
// https://learn.microsoft.com/en-us/microsoftteams/platform/webhooks-and-connectors/how-to/connectors-using
func teams(u *url.URL) *Chat {
	type object = map[string]any
	ours := func(domain string) bool { return strings.HasSuffix(u.Hostname(), domain) }
	if u.Scheme != "https" || !slices.ContainsFunc([]string{".logic.azure.com", ".api.powerplatform.com", ".logic.azure.us"}, ours) {
		return nil
	}
	return &Chat{Service: "teams", URL: u, gone: teamsGone, document: func(m channel.Message) any {
		var lines []object // a TextBlock ignores single line breaks
		for line := range strings.Lines(withoutLinks(m.Text)) {
			lines = append(lines, object{"type": "TextBlock", "text": strings.TrimSpace(line), "wrap": true})
		}
		card := object{
			"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4",
			"body": lines, "msteams": object{"width": "Full"},
		}
		return object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}}
	}}
}
