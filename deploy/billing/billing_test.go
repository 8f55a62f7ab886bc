// Package billing_test runs the files that billing systems install, against the API of a fleet with a real state machine.
package billing_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const token = "billing-secret-0123456789"

// newFleet returns a fleet with the VMs web, mail and shop, and the URL of its API.
func newFleet(t *testing.T) (*apitest.Fleet, string) {
	t.Helper()
	f := apitest.New(t)
	for i, name := range []string{"web", "mail", "shop"} {
		f.RunVM(fmt.Sprintf("vm-%d", i+1), name, "n1", fmt.Sprintf("198.51.100.%d", i+1))
	}
	f.Apply(fsm.CreateToken{Name: "billing", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(token))})
	s, err := httpapi.New(api.Options{Backend: f, Routes: quota.New().New(feature.Node{Now: time.Now}).Routes})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.Handler())
	t.Cleanup(server.Close)
	return f, server.URL
}

// blocked returns the targets of the active blocks.
func blocked(f *apitest.Fleet) string {
	var all []string
	for b := range f.View().Blocks("") {
		if b.State == fsm.BlockActive {
			all = append(all, b.Target.String())
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func php(t *testing.T, args ...string) string {
	t.Helper()
	testenv.NeedPrograms(t, "php")
	out, err := exec.CommandContext(t.Context(), "php", append([]string{"-d", "display_errors=stderr"}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("php %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// call calls a method of the client.
func call(t *testing.T, servers []string, method string, arguments ...any) string {
	t.Helper()
	config, _ := json.Marshal(map[string]any{"servers": servers, "token": token, "timeout": 4})
	text, _ := json.Marshal(append([]any{}, arguments...))
	return php(t, "testdata/client.php", string(config), method, string(text))
}

func TestClient(t *testing.T) {
	f, url := newFleet(t)
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: "unpaid"}) // a block that the billing system has not made
	none := map[string]any{}
	for _, c := range []struct {
		method    string
		arguments []any
		says      string
		blocked   string
	}{
		{"suspend", []any{"web", map[string]any{"kind": "redirect", "note": "invoice 17"}}, `"kind":"redirect"`,
			"vm-1 vm-1"}, //nolint:dupword // two blocks of one VM
		{"held", nil, `"note":"invoice 17"`,
			"vm-1 vm-1"}, //nolint:dupword // two blocks of one VM
		{"held", []any{"mail"}, `[]`, "vm-1 vm-1"}, //nolint:dupword // two blocks of one VM
		{"find", []any{"198.51.100.2"}, `"id":"vm-2"`,
			"vm-1 vm-1"}, //nolint:dupword // two blocks of one VM
		{"unsuspend", []any{"web", none}, `"still_blocked":[`, "vm-1"},
		{"unsuspend", []any{"web", none}, `[]`, "vm-1"},
		{"suspend", []any{"198.51.100.2"}, `"vm":"vm-2"`, "vm-1 vm-2"},
		{"held", []any{"198.51.100.2"}, `"vm":"vm-2"`, "vm-1 vm-2"},
		{"unsuspend", []any{"198.51.100.2"}, `"state":"lifted"`, "vm-1"},
		{"suspend", []any{"198.51.100.9"}, `"problem":"vm_not_found"`, "vm-1"},
		{"unsuspend", []any{"nobody", none}, `"problem":"vm_not_found"`, "vm-1"},
		{"suspend", []any{"acct-42", map[string]any{"account": true}}, `"warning":"account acct-42 covers no VM now`, "account acct-42 vm-1"},
		{"sync", []any{[]string{"mail", "shop"}, map[string]any{"dry_run": true, "allow_lifting": 1}}, `"blocked":2`, "account acct-42 vm-1"},
		{"sync", []any{[]string{"mail", "shop"}, map[string]any{"allow_lifting": 1}}, `"lifted":1`, "vm-1 vm-2 vm-3"},
		{"sync", []any{[]string{}, none}, `"problem":"too_many"`, "vm-1 vm-2 vm-3"},
	} {
		if got := call(t, []string{url}, c.method, c.arguments...); !strings.Contains(got, c.says) || blocked(f) != c.blocked {
			t.Errorf("%s %v: %s, and blocked are %s", c.method, c.arguments, got, blocked(f))
		}
	}
}

// Text in an old encoding must not keep a customer from being blocked.
func TestANoteThatIsNotUTF8(t *testing.T) {
	f, url := newFleet(t)
	php(t, "-r", fmt.Sprintf(`require "Palisade.php";
		(new Palisade(["servers" => ["%s"], "token" => "%s"]))->suspend("web", ["note" => "\xfcberf\xe4llig"]);`, url, token))
	if blocked(f) != "vm-1" {
		t.Errorf("blocked are %q", blocked(f))
	}
}

// If a node is down, hangs or loses the answer, the client asks the next one. A write that is repeated in this way takes effect only once.
func TestClientAsksAnotherNode(t *testing.T) {
	f, url := newFleet(t)
	hangs, err := net.Listen("tcp", "127.0.0.1:0") // takes connections and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer hangs.Close()
	lost := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		out, _ := http.NewRequestWithContext(r.Context(), r.Method, url+r.URL.String(), r.Body)
		out.Header = r.Header
		if res, err := http.DefaultClient.Do(out); err == nil {
			res.Body.Close()
		}
		w.WriteHeader(http.StatusGatewayTimeout)
	}))
	defer lost.Close()
	down := httptest.NewServer(http.NotFoundHandler())
	down.Close()
	for name, first := range map[string]string{"down": down.URL, "hangs": "http://" + hangs.Addr().String(), "loses the answer": lost.URL} {
		if got := call(t, []string{first, url}, "suspend", "web"); !strings.Contains(got, `"state":"active"`) || blocked(f) != "vm-1" {
			t.Errorf("%s: %s, and blocked are %q", name, got, blocked(f))
		}
		call(t, []string{url}, "unsuspend", "web")
	}
	got := call(t, []string{down.URL}, "suspend", "web")
	if !strings.Contains(got, `"status":0`) || !strings.Contains(got, `"again":true`) {
		t.Errorf("no node answers: %s", got)
	}
	var attempts atomic.Int64
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		attempts.Add(1)
		w.WriteHeader(http.StatusGatewayTimeout)
	}))
	defer failing.Close()
	call(t, []string{failing.URL}, "suspend", "web")
	if n := attempts.Load(); n == 0 || n > 20 {
		t.Errorf("%d attempts, but a timeout of 4 s has room for 20 with their pauses of 0.2 s", n)
	}
}

func TestWHMCS(t *testing.T) {
	testenv.NeedPrograms(t, "php")
	f, url := newFleet(t)
	dir := t.TempDir()
	w, err := whmcstest.New(dir, []string{url}, token, "")
	if err != nil {
		t.Fatal(err)
	}
	run := func(want, action string, service ...string) string {
		t.Helper()
		log, err := w.Run(t.Context(), action, service...)
		if err != nil {
			t.Fatal(err)
		}
		if got := blocked(f); got != want {
			t.Errorf("after %s %v blocked are %q, want %q; %s", action, service, got, want, log)
		}
		return log
	}
	for _, service := range []string{"web", "mail", "nowhere", "broken"} {
		if log, err := w.Run(t.Context(), "create", service); service != "broken" && (err != nil || log != "") {
			t.Errorf("%s: %v %s", service, err, log)
		}
	}
	run("vm-1", "suspend", "web")
	if b, _ := f.View().Block("b1"); b.Note != "WHMCS service 1: Overdue on Payment" {
		t.Errorf("the note is %q", b.Note)
	}
	run("vm-1 vm-2", "suspend", "mail")
	run("vm-2", "unsuspend", "web")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: "abuse"})
	run("vm-1 vm-1 vm-2", "suspend", "web") //nolint:dupword // two blocks of one VM
	if log := run("vm-1 vm-2", "unsuspend", "web"); !strings.Contains(log, "web is still blocked: for another reason") {
		t.Errorf("the log says %q", log)
	}
	f.Apply(fsm.LiftReason{Target: fsm.Target{VM: "vm-1"}, Reason: "abuse"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: "spam",
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}})
	run("vm-1 vm-1 vm-2", "suspend", "web") //nolint:dupword // two blocks of one VM
	wantText(t, run("vm-1 vm-2", "unsuspend", "web"), "a part of its traffic stays blocked")
	f.Apply(fsm.LiftReason{Target: fsm.Target{VM: "vm-1"}, Reason: "spam"})
	if log := run("vm-2", "suspend", "nowhere"); !strings.Contains(log, `service 3: no VM has the name "nowhere"`) {
		t.Errorf("the log says %q", log)
	}
	if _, err := w.Run(t.Context(), "suspend", "broken"); err == nil || blocked(f) != "vm-2" {
		t.Errorf("suspending a service whose panel fails: error %v, want one; blocked are %q, want vm-2", err, blocked(f))
	}
	// An outage has lost the suspension of one service and the payment of another.
	f.Apply(fsm.LiftReason{Target: fsm.Target{VM: "vm-2"}, Reason: "unpaid"})
	call(t, []string{url}, "suspend", "web")
	if log := run("vm-2", "cron"); !strings.Contains(log, `no VM has the name "nowhere"`) {
		t.Errorf("the log says %q", log)
	}
	run("vm-2", "terminate", "mail")
	run("vm-2", "cron")
	configure(t, filepath.Join(dir, "includes/palisade"), "'keep_debtors_blocked' => true,", "'no_setting' => true,")
	run("vm-2", "cron")
	configure(t, filepath.Join(dir, "includes/palisade"), "'no_setting' => true,", "'keep_debtors_blocked' => false,")
	run("", "cron")

	// A mistake in config.php must not keep WHMCS from its work.
	configure(t, filepath.Join(dir, "includes/palisade"), "'field' => 'vmid'", "'field' => 'vmid")
	if log := run("", "suspend", "web"); !strings.Contains(log, "its files in includes/palisade have an error") {
		t.Errorf("the log says %q", log)
	}
}

// The receiver stores the id of a message only after on_event has handled the message. So if on_event fails, the message is handled when it
// comes again, and a message that was handled is not handled twice.
func TestWebhook(t *testing.T) {
	testenv.NeedPrograms(t, "php")
	dir := t.TempDir()
	secret := []byte("0123456789abcdef01234567")
	config := fmt.Sprintf(`<?php return ['webhook_secret' => 'whsec_%s', 'webhook_done' => '%[2]s/done',
		'on_event' => static function (array $event): void {
		if (!is_file('%[2]s/ready')) {
			throw new RuntimeException('the database is down');
		}
		file_put_contents('%[2]s/events', $event['vm'] . "\n", FILE_APPEND);
	}];`, base64.StdEncoding.EncodeToString(secret), dir)
	receiver, err := os.ReadFile("webhook.php")
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"config.php": []byte(config), "webhook.php": receiver} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	cmd := exec.CommandContext(t.Context(), "php", "-d", "error_log=/dev/null", "-S", address, "-t", dir)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	wait.Succeeds(t, "PHP listens", func() error {
		c, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return c.Close()
	})
	send := func(id string, at time.Time, key []byte) int {
		t.Helper()
		body := []byte(`{"type":"block","count":1,"events":[{"type":"block_lifted","vm":"vm-1"}]}`)
		stamp := strconv.FormatInt(at.Unix(), 10)
		sum := hmac.New(sha256.New, key)
		fmt.Fprintf(sum, "%s.%s.%s", id, stamp, body)
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+"/webhook.php", bytes.NewReader(body))
		req.Header.Set("Webhook-Id", id)
		req.Header.Set("Webhook-Timestamp", stamp)
		req.Header.Set("Webhook-Signature", "v1,"+base64.StdEncoding.EncodeToString(sum.Sum(nil)))
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		_, _ = io.Copy(io.Discard, res.Body)
		return res.StatusCode
	}
	now := time.Now()
	got := []int{send("m1", now, []byte("another")), send("m1", now.Add(-time.Hour), secret), send("m1", now, secret)}
	if !slices.Equal(got, []int{401, 401, 500}) {
		t.Errorf("a wrong signature, an old message and work that fails were answered with %v", got)
	}
	if err := os.WriteFile(filepath.Join(dir, "ready"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := []int{send("m1", now, secret), send("m1", now, secret), send("m2", now, secret)}; !slices.Equal(got, []int{200, 200, 200}) {
		t.Errorf("answers are %v", got)
	}
	if events, _ := os.ReadFile(filepath.Join(dir, "events")); string(events) != "vm-1\nvm-1\n" { //nolint:dupword // two events about one VM
		t.Errorf("on_event has handled the messages of %q, want vm-1 twice", events)
	}
}
