package chat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
)

// answer is an answer that a chat service documents, and what must follow from it.
type answer struct {
	status int
	text   string
	then   channel.Reaction // if the service refuses the message
	after  time.Duration    // how long to wait, if the service takes no more messages for now
}

// later stands for an error that says nothing about the message or the chat.
const later channel.Reaction = -1

// service simulates the server of a chat service.
type service struct {
	*httptest.Server
	answer answer
	path   string
	user   string
	agent  string
	got    string
}

func newService(t *testing.T) *service {
	s := &service{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || r.Method != http.MethodPost || r.Header.Get("Content-Type") != "application/json" || !json.Valid(body) {
			t.Errorf("%s %s %v: %v", r.Method, body, r.Header, err)
		}
		name, password, _ := r.BasicAuth()
		s.path, s.got, s.user = r.URL.RequestURI(), string(body), name+":"+password
		s.agent = r.UserAgent()
		if s.answer.after > 0 {
			w.Header().Set("Retry-After", fmt.Sprint(s.answer.after.Seconds()))
		}
		w.WriteHeader(s.answer.status)
		_, _ = io.WriteString(w, s.answer.text)
	}))
	t.Cleanup(s.Close)
	return s
}

// send sends a text to an address. The request goes to the simulated server instead of the one in the address.
func (s *service) send(t *testing.T, address, text string) (*Chat, string, error) {
	t.Helper()
	c, err := Find(address)
	if err != nil {
		t.Fatalf("%s: %v", address, err)
	}
	c.URL.Scheme, c.URL.Host, c.Net = "http", s.Listener.Addr().String(), channeltest.Loopback()
	answer, err := c.Send(t.Context(), channel.Message{ID: "m1", Subject: "2 changes", Text: text})
	return c, answer, err
}

const (
	discordURL = "https://discord.com/api/webhooks/17/canary?thread_id=5"
	slackURL   = "https://hooks.slack.com/services/T0000/B0000/canary"
	teamsURL   = "https://default17.03.environment.api.powerplatform.com:443" + teamsPath
	// teamsPath is shorter than real ones.
	teamsPath = "/powerautomate/automations/direct/workflows/17/triggers/manual/paths/invoke?api-version=1&sig=canary"
)

func TestWhatServicesGet(t *testing.T) {
	s := newService(t)
	const text = `\u003c!here\u003e @all\nb`
	for _, c := range []struct{ address, name, path, user, body string }{
		{
			slackURL, "slack", "/services/T0000/B0000/canary", ":",
			`{"mrkdwn":false,"text":"\u0026lt;!here\u0026gt; @all\nb","unfurl_links":false}`,
		},
		{
			"https://chat.example.com/sub/hooks/canary", "mattermost", "/sub/hooks/canary", ":",
			`{"text":"\u003c!` + "\u200b" + `here\u003e @` + "\u200b" + `all\nb"}`,
		},
		{
			teamsURL, "teams", teamsPath, ":", `{"attachments":[{"content":{"$schema":"http://adaptivecards.io/schemas/adaptive-card.json",` +
				`"body":[{"text":"\u003c!here\u003e @all","type":"TextBlock","wrap":true},{"text":"b","type":"TextBlock","wrap":true}],` +
				`"msteams":{"width":"Full"},"type":"AdaptiveCard","version":"1.4"},"contentType":"application/vnd.microsoft.card.adaptive"}],` +
				`"type":"message"}`,
		},
		{
			"telegram://123:ca-na_ry@-100456", "telegram", "/bot123:ca-na_ry/sendMessage", ":",
			`{"chat_id":"-100456","link_preview_options":{"is_disabled":true},"text":"` + text + `"}`,
		},
		{
			"telegram://123:canary@@noc", "telegram", "/bot123:canary/sendMessage", ":",
			`{"chat_id":"@noc","link_preview_options":{"is_disabled":true},"text":"` + text + `"}`,
		},
		{
			discordURL, "discord", "/api/v10/webhooks/17/canary?thread_id=5&wait=true", ":",
			`{"allowed_mentions":{"parse":[]},"content":"` + text + `","flags":4}`,
		},
		{"https://ntfy.sh/noc", "ntfy", "/", ":", `{"message":"` + text + `","title":"2 changes","topic":"noc"}`},
		{"ntfy://:tk_canary@ntfy.example.com/noc", "ntfy", "/", ":tk_canary", `{"message":"` + text + `","title":"2 changes","topic":"noc"}`},
	} {
		s.answer = answer{status: http.StatusOK, text: "ok"}
		got, answer, err := s.send(t, c.address, "<!here> @all\nb\n")
		if err != nil || answer != "200 OK ok" || got.Service != c.name {
			t.Errorf("%s: %s, %q, %v", c.address, got.Service, answer, err)
		}
		if s.path != c.path || s.user != c.user || s.got != c.body {
			t.Errorf("%s: %s got, as %s,\n%s, want\n%s", c.address, s.path, s.user, s.got, c.body)
		}
	}
}

func TestDiscordIsCalledAtItsCurrentVersion(t *testing.T) {
	s := newService(t)
	s.answer = answer{status: http.StatusOK}
	for _, version := range []string{"", "/v6", "/v10"} {
		_, _, err := s.send(t, "https://discordapp.com/api"+version+"/webhooks/17/canary", "x")
		if err != nil || s.path != "/api/v10/webhooks/17/canary?wait=true" || !strings.HasPrefix(s.agent, "DiscordBot (") {
			t.Errorf("%q: %s asks for %s: %v", version, s.agent, s.path, err)
		}
	}
}

func TestAChatCannotAskForALongWait(t *testing.T) {
	s := newService(t)
	s.answer = answer{status: http.StatusTooManyRequests, after: 5 * time.Hour}
	_, _, err := s.send(t, slackURL, "x")
	if _, after := meaning(err); after != 10*time.Minute {
		t.Errorf("the wait is %s: %v", after, err)
	}
}

func TestDiscordGetsALongTextAsAnEmbed(t *testing.T) {
	s, text := newService(t), strings.Repeat("x", discordMaxContent+1)
	s.answer = answer{status: http.StatusOK}
	if _, _, err := s.send(t, discordURL, text); err != nil || !strings.HasSuffix(s.got, `"embeds":[{"description":"`+text+`"}]}`) {
		t.Errorf("%s, %v", s.got, err)
	}
}

// TestANameIsNoLink: customers choose the names of their VMs, so a name can have the form of a link in Markdown.
func TestANameIsNoLink(t *testing.T) {
	s := newService(t)
	s.answer = answer{status: http.StatusOK}
	for _, address := range []string{"https://chat.example.com/hooks/canary", teamsURL, discordURL} {
		if _, _, err := s.send(t, address, "VM [https://panel.example.com](https://example.net)"); err != nil || strings.Contains(s.got, "](") {
			t.Errorf("%s: %s, %v", address, s.got, err)
		}
	}
}

// TestWhatFollowsFromAnAnswer has the answers that services document.
func TestWhatFollowsFromAnAnswer(t *testing.T) {
	s := newService(t)
	telegram := func(code, text string) string {
		return `{"ok":false,"error_code":` + code + `,"description":"` + text + `"}`
	}
	for address, answers := range map[string][]answer{
		slackURL: {
			{status: 400, text: "invalid_payload", then: channel.GoOn},
			{status: 404, text: "no_service", then: channel.Gone},
			{status: 403, text: "invalid_token", then: channel.Gone},
			{status: 410, text: "channel_is_archived", then: channel.Gone},
			{status: 500, text: "rollup_error", then: later},
			{status: 429, text: "rate_limited", then: later, after: 35 * time.Second},
		},
		"https://chat.example.com/hooks/canary": {
			{status: 400, text: `{"id":"web.incoming_webhook.invalid.app_error","status_code":400}`, then: channel.Gone},
			{status: 400, text: `{"id":"api.post.create_post.can_not_post_to_deleted.error","status_code":400}`, then: channel.Gone},
			{status: 400, text: `{"id":"web.incoming_webhook.text.app_error","status_code":400}`, then: channel.GoOn},
			{status: 404, text: "the proxy does not find the server", then: later},
			{status: 501, text: `{"id":"web.incoming_webhook.disabled.app_error"}`, then: later},
		},
		discordURL: {
			{status: 404, text: `{"message": "Unknown Webhook", "code": 10015}`, then: channel.Gone},
			{status: 400, text: `{"message": "Invalid Form Body", "code": 50035}`, then: channel.GoOn},
		},
		teamsURL: {
			{status: 404, text: `{"error":{"code":"WorkflowNotFound"}}`, then: channel.Gone},
			{status: 400, text: `{"error":{"code":"WorkflowTriggerIsNotEnabled"}}`, then: channel.Gone},
			{status: 400, text: `{"error":{"code":"TriggerInputSchemaMismatch"}}`, then: channel.GoOn},
			{status: 429, then: later, after: 35 * time.Second},
		},
		"telegram://123:canary@-100456": {
			{status: 401, text: telegram("401", "Unauthorized"), then: channel.Gone},
			{status: 403, text: telegram("403", "Forbidden: bot was kicked from the group chat"), then: channel.Gone},
			{status: 400, text: telegram("400", "Bad Request: chat not found"), then: channel.Gone},
			{status: 400, text: telegram("400", "Bad Request: group chat was upgraded to a supergroup chat"), then: channel.Gone},
			{status: 400, text: telegram("400", "Bad Request: message is too long"), then: channel.GoOn},
			{status: 429, text: telegram("429", "Too Many Requests: retry after 35"), then: later, after: 35 * time.Second},
		},
		"ntfy://ntfy.example.com/noc": {
			{status: 403, text: `{"code":40301,"http":403,"error":"forbidden"}`, then: later},
			{status: 413, text: `{"code":41303,"http":413,"error":"JSON body too large"}`, then: channel.GoOn},
		},
	} {
		for _, s.answer = range answers {
			_, _, err := s.send(t, address, "x")
			if then, after := meaning(err); err == nil || then != s.answer.then || after != s.answer.after {
				t.Errorf("%s answers %d %s: %#v", address, s.answer.status, s.answer.text, err)
			}
		}
	}
}

func meaning(err error) (then channel.Reaction, after time.Duration) {
	if no := (*channel.RefusedError)(nil); errors.As(err, &no) {
		return no.Reaction, 0
	}
	if wait := (*channel.LaterError)(nil); errors.As(err, &wait) {
		return later, wait.After
	}
	return later, 0
}

func TestAnAddressOfNoChat(t *testing.T) {
	for _, address := range []string{
		"", "noc", "https://example.com/canary", "https://hooks.slack.com.example.com/services/canary", "http://hooks.slack.com/services/canary",
		"telegram://canary@-100", "telegram://123:canary", "ntfy://ntfy.sh", "ntfy://ntfy.sh/", "%zz",
	} {
		if c, err := Find(address); err == nil || !strings.Contains(err.Error(), "telegram://") || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: %+v, %v", address, c, err)
		}
	}
}
