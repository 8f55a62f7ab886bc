package notify

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/testutil/texttest"
	"github.com/palisade/palisade/internal/util/console"
)

func TestSecretsAreReadHoweverTheyWereSaved(t *testing.T) {
	const url = "smtps://palisade:" + texttest.Name + "@mail.example"
	path := filepath.Join(t.TempDir(), "url")
	texttest.Case[string]{Sample: url + "\n", Want: url, Read: func(text string) (string, error) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return "", err
		}
		return firstLine(path)
	}}.Check(t)
}

// terminal keeps what a command sends.
type terminal struct {
	console.Terminal
	sent  any
	calls []string
	rules []NamedRule // nil: they can't be read
	notes string
}

func (t *terminal) Note(format string, args ...any) { t.notes += fmt.Sprintf(format, args...) }

func (t *terminal) Put(_ context.Context, _ string, body, _ any) error {
	t.sent = body
	return nil
}

func (t *terminal) Get(_ context.Context, _ string, _ url.Values, to any) error {
	switch to := to.(type) {
	case *Messages:
		*to = Messages{Items: []ListedMessage{{ID: "new"}, {ID: "old"}}}
	case *Setup:
		if to.Rules = t.rules; t.rules == nil {
			return errors.New("no answer")
		}
	}
	return nil
}

func TestNotesAboutARuleAreLines(t *testing.T) {
	for _, rules := range [][]NamedRule{nil, {{ID: "r", Warning: "there is no node n9"}}} {
		to := &terminal{rules: rules}
		if err := (&ruleSetCmd{Name: "r"}).Run(t.Context(), to); err != nil || !strings.HasSuffix(to.notes, "\n") {
			t.Errorf("%q, %v", to.notes, err)
		}
	}
}

func (t *terminal) Send(_ context.Context, method, path string, _, _ any) error {
	t.calls = append(t.calls, method+" "+path)
	return nil
}

func TestMessagesThatWereGivenUp(t *testing.T) {
	to := &terminal{}
	if err := (&retryCmd{}).Run(t.Context(), to); err == nil || len(to.calls) > 0 {
		t.Errorf("without a message: %v, %q", err, to.calls)
	}
	retry, forget := retryCmd{failedMessages{All: true}}, forgetCmd{failedMessages{IDs: []string{"m1"}}}
	if err := errors.Join(retry.Run(t.Context(), to), forget.Run(t.Context(), to)); err != nil {
		t.Fatal(err)
	}
	want := []string{"POST /v1/notify/messages/old/retry", "POST /v1/notify/messages/new/retry", "DELETE /v1/notify/messages/m1"}
	if !slices.Equal(to.calls, want) {
		t.Errorf("it called %q, want %q", to.calls, want)
	}
}

// Others on the machine can read a command line, so whatever can have a secret can come from a file.
func TestSecretsComeFromFiles(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const address, body = "https://chat.example.com/hooks/canary", "{\n  \"to\": \"{to}\"\n}"
	to := &terminal{}
	hook := recipientSetCmd{Name: "chat", WebhookFile: file("hook", "\n"+address+"\n"), SecretFile: file("secret", testSecret)}
	if err := hook.Run(t.Context(), to); err != nil ||
		to.sent != any(Recipient{Channel: channel.Webhook, Address: address, Secret: testSecret}) {
		t.Errorf("%+v, %v", to.sent, err)
	}
	hook.Webhook = address
	if err := hook.Run(t.Context(), to); err == nil {
		t.Error("two addresses were taken")
	}
	sms := channelSetCmd{Name: "sms", URL: "https://sms.example.com", BodyFile: file("body", body+"\n")}
	if err := sms.Run(t.Context(), to); err != nil || to.sent != any(Gateway{URL: sms.URL, Body: body}) {
		t.Errorf("%+v, %v", to.sent, err)
	}
}
