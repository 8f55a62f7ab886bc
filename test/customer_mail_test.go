package test

import (
	"bytes"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net/mail"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/test/internal/command"
)

// inbox returns the mails that Postfix has delivered, with decoded headers and texts.
func (p *post) inbox() (mails []string) {
	files, _ := filepath.Glob(p.path("mail/all/new/*"))
	for _, name := range files {
		data, _ := os.ReadFile(name)
		if m, err := mail.ReadMessage(bytes.NewReader(data)); err == nil {
			head, _ := new(mime.WordDecoder).DecodeHeader(fmt.Sprint(m.Header))
			text, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
			mails = append(mails, head+"\n"+string(text))
		}
	}
	return mails
}

func TestAClientFromBillingIsMailedInGerman(t *testing.T) {
	t.Parallel()
	p := newPost(t)
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 2, AgentEnv: []string{"SSL_CERT_FILE=" + p.path("cert.pem")},
		Config: "[sense]\ncounters = \"tc\"\n[notify]\nallow = [\"10.90.0.0/16\"]\n[customer]\nlisten = \"127.0.0.1:8443\"\n"})
	p.startPostfix(t, l)
	n := l.Nodes()[0]
	l.must(t, n, "notify", "channels", "set", "mail", "smtp://"+mailHost, "--from", "palisade@example.com")
	l.must(t, n, "account", "site", "--url", "https://127.0.0.1:8443", "--name", "Süd Hosting", "--contact", "help@example.com",
		"--time-zone", "Europe/Berlin")
	l.must(t, n, "notify", "customers", "on", "--from", "support@example.com")
	l.must(t, n, "policy", "set", "spam", "--on", "mail", "--mode", "act", "--step", "abused", "--trial")

	token := regexp.MustCompile(`\S{30,}`).FindString(l.must(t, n, "token", "create", "shop", "--role", "billing"))
	asBilling := func(path, contentType, body string) {
		t.Log(command.Must(t, "curl", "-sS", "--insecure", "--fail-with-body", "--noproxy", "*", "-H", "Authorization: Bearer "+token,
			"-H", "Content-Type: "+contentType, "--data-binary", body, n.API+path))
	}
	asBilling("/v1/billing/services?by=id&complete=true&set_owners=true&queried_at="+time.Now().UTC().Format(time.RFC3339Nano),
		"application/x-ndjson", `{"id":"17","client":"42","vm":"vm101","state":"active"}`+"\n")
	asBilling("/v1/account-profiles", "application/json",
		`{"items":[{"account":"42","name":"Beispiel GmbH","email":"kunde@example.com","language":"german"}]}`)

	awaitMail := func(count int, texts ...string) (all string) {
		t.Helper()
		l.Within(t, 2*time.Minute, "the mail arrives", func() error { return errorUnless(len(p.inbox()) == count, fmt.Sprint(p.inbox())) })
		all = strings.Join(p.inbox(), "\n")
		for _, text := range texts {
			if !strings.Contains(all, text) {
				t.Errorf("%q is missing in %s", text, all)
			}
		}
		return all
	}
	stop := l.connects(t, "guest1", "guest2", 25, "0.02")
	first := awaitMail(1, "Süd Hosting <support@example.com>", "Reply-To:[<help@example.com>]", "To:[<kunde@example.com>]",
		"E-Mail-Versand von guest1 pausiert", "Guten Tag Beispiel GmbH,", " CE", "automatisch")
	stop()
	l.reaches(t, "guest1", "guest2", 25, false)

	link := regexp.MustCompile(`https://127\S+`).FindString(first)
	page := l.curlOnNode(t, n, link)
	button := regexp.MustCompile(`name="fixed" value="([^"]+)"`).FindStringSubmatch(page)
	if button == nil || !strings.Contains(page, `lang="de"`) {
		t.Fatalf("the page is not German, or has no button: %s", page)
	}
	l.curlOnNode(t, n, "--data", "fixed="+button[1], link)
	t.Log(awaitMail(2, "Einschränkung für guest1 aufgehoben"))
	l.reaches(t, "guest1", "guest2", 25, true)

	l.Eventually(t, "the account's activity has both mails", func() error {
		var activity struct{ Items []struct{ Type string } }
		if err := l.Call(t.Context(), n.Name, "GET", "/v1/timeline?account=42", nil, &activity); err != nil {
			return err
		}
		return errorUnless(strings.Count(fmt.Sprint(activity), "mail_sent") == 2, fmt.Sprint(activity))
	})
}

func (l *lab) curlOnNode(t *testing.T, n fleet.Node, args ...string) string {
	t.Helper()
	cmd, err := l.Command(t.Context(), n.Name, append([]string{"curl", "-sS", "--insecure", "--fail-with-body", "--noproxy", "*"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}
