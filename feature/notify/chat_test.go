package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// mattermost simulates a Mattermost server with one webhook.
type mattermost struct {
	*httptest.Server
	deleted bool
	posts   []string
}

func newMattermost(t *testing.T) *mattermost {
	m := &mattermost{}
	m.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var post struct{ Text string }
		if err := json.NewDecoder(r.Body).Decode(&post); err != nil || r.URL.Path != "/hooks/canary0123456789" {
			t.Errorf("%s: %v", r.URL, err)
		}
		m.posts = append(m.posts, post.Text)
		if m.deleted {
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, `{"id":"web.incoming_webhook.invalid.app_error","message":"Invalid webhook."}`)
			return
		}
		_, _ = io.WriteString(w, "ok")
	}))
	t.Cleanup(m.Close)
	return m
}

func (m *mattermost) hook() Recipient {
	return Recipient{Channel: channel.Chat, Address: m.URL + "/hooks/canary0123456789"}
}

func TestAChatIsToldOnceAndInOrder(t *testing.T) {
	b, m := newBed(t), newMattermost(t)
	b.set("recipients/noc", m.hook())
	now := time.Now()
	b.wait("noc", now, "1-shop", "2-web")
	s := b.sender("n1")
	s.round(t, now)
	s.round(t, now.Add(time.Hour))
	b.want("noc sent 1, noc sent 1")
	if len(m.posts) != 2 || !strings.Contains(m.posts[0], "VM shop") || !strings.Contains(m.posts[1], "VM web") {
		t.Errorf("the chat has %q", m.posts)
	}
	if sent := b.messages()[0]; sent.Gateway != "mattermost" || sent.Answer != "200 OK ok" {
		t.Errorf("it was sent by %s: %s", sent.Gateway, sent.Answer)
	}
}

// TestADeletedHookPausesARecipient: a deleted webhook refuses every attempt, so the recipient is paused, and the node reports a problem.
// Once a test message arrives, the waiting messages are sent.
func TestADeletedHookPausesARecipient(t *testing.T) {
	b, m := newBed(t), newMattermost(t)
	b.set("recipients/noc", m.hook())
	now := time.Now()
	b.wait("noc", now, "1-shop", "2-web")
	m.deleted = true
	s := b.sender("n1")
	s.round(t, now)
	s.round(t, now.Add(time.Hour))
	if why := s.Problem(now); len(m.posts) != 1 || !strings.Contains(why, "noc is paused") || !strings.Contains(why, "the chat") {
		t.Errorf("it was asked %d times, and the problem is %q", len(m.posts), why)
	}
	if wait := (*s.Waiting(t.Context(), struct{}{}))["noc"]; !strings.Contains(wait.Why, "paused: the answer is 400") || !wait.Next.IsZero() {
		t.Errorf("the messages wait because of %+v", wait)
	}
	m.deleted = false
	if result := s.Test(t.Context(), testQuestion{Recipient: "noc", ID: "t1"}); !result.Sent {
		t.Fatalf("%+v", result)
	}
	s.round(t, now)
	b.want("noc sent 1, noc sent 1")
}

func TestTokensOfChatsAreSealed(t *testing.T) {
	b, m := newBed(t), newMattermost(t)
	const bot = "telegram://123456:canary-Abc_def@-100456"
	b.set("recipients/bot", Recipient{Channel: channel.Chat, Address: bot})
	b.set("recipients/noc", m.hook())
	_, text := b.call(http.MethodGet, "/v1/notify", nil)
	if !strings.Contains(text, "telegram://123456:xxxxx@-100456") || !strings.Contains(text, "/hooks/xxxxx") {
		t.Error(text)
	}
	if text = fmt.Sprintf("%s %+v", text, b.Proposals()); strings.Contains(text, "canary") {
		t.Error(text)
	}
	b.set("recipients/bot", Recipient{Channel: channel.Chat, Address: "telegram://123456:xxxxx@-100456", Language: "ru"})
	r, _ := fsmtest.GetObject[sealedRecipient](b.View(), kindRecipient.Name(), "bot")
	if u, err := feature.OpenAddress(b.node.Secrets, sealAddress, "bot", r.url()); u != bot || r.Language != "ru" || err != nil {
		t.Errorf("the address is %q, %v", u, err)
	}
	s := newSender(b.node, channeltest.Loopback())
	m.Close()
	if result := s.Test(t.Context(), testQuestion{Recipient: "noc", ID: "t1"}); result.Sent || strings.Contains(result.Answer, "canary") {
		t.Errorf("after the chat server was closed, a test message has the result %+v", result)
	}
}

// TestManyEventsFitIntoAChat: a chat service refuses a message that is too long, so the message would never arrive.
func TestManyEventsFitIntoAChat(t *testing.T) {
	m := &Message{Topic: "block", Count: 50}
	for range listed {
		m.Events = append(m.Events, Occurrence{Type: blockSet, Kind: "abuse", Target: "101", By: "user:ann", Text: strings.Repeat("я", maxText)})
	}
	const maxBytes = 4096 // bytes, for ntfy
	_, text := write(m, &Recipient{Channel: channel.Chat, Language: "ru"})
	shown := strings.Count(text, "\n") - 1
	if len(text) > maxBytes || shown < 4 || !strings.HasSuffix(text, fmt.Sprintf("\nи ещё %d\n", m.Count-shown)) {
		t.Errorf("%d events in %d bytes: %s", shown, len(text), text)
	}
}

// TestATokenIsHiddenInAPath: a server may repeat the path of a request in its answer.
func TestATokenIsHiddenInAPath(t *testing.T) {
	b := newBed(t)
	b.set("recipients/bot", Recipient{Channel: channel.Chat, Address: "telegram://123456:canary-Abc_def@@noc"})
	o, _ := b.View().Object(kindRecipient.Name(), "bot")
	to, _ := fsmtest.ReadObject[sealedRecipient](o)
	public := func(context.Context, string) (bool, error) { return false, nil } // in place of the DNS
	if _, err := b.node.Inner(t.Context(), named(b.node, o, "api.telegram.org"), public); err != nil {
		t.Fatal(err)
	}
	by, err := newSender(b.node, channeltest.Loopback()).wayTo(t.Context(), o, &to)
	if err != nil {
		t.Fatal(err)
	}
	if got := by.secrets.hide("404 /bot123456:canary-Abc_def/sendMessage"); strings.Contains(got, "canary") {
		t.Error(got)
	}
}
