package test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/login"
)

// TestOneTimeCodesOnEveryNode sets up one-time codes at one node, and logs in with a code at another one. The third node refuses the same
// code. The secret must not be on any node's disk.
func TestOneTimeCodesOnEveryNode(t *testing.T) {
	l := sharedLab(t)
	const password = "correct horse battery"
	user := func(more string) string { return `{"user":"coded","password":"` + password + `"` + more + `}` }
	if res := l.raw(t, "node-1", "PUT", "/v1/users/coded", `{"scope":"viewer","password":"`+password+`"}`); res.status != 200 {
		t.Fatalf("making the user: %d %s", res.status, res.body)
	}
	l.AwaitApplied(t)
	session := l.raw(t, "node-2", "POST", "/v1/login", user(""), "Palisade-CSRF", "1")
	cookie := regexp.MustCompile(`__Host-palisade=[^;]+`).FindString(strings.Join(session.header.Values("Set-Cookie"), "\n"))
	if session.status != 200 || cookie == "" {
		t.Fatalf("login: %d %s", session.status, session.body)
	}
	mine := []string{"Authorization", "", "Cookie", cookie, "Palisade-CSRF", "1"}
	var made struct{ Secret string }
	if res := l.raw(t, "node-2", "POST", "/v1/codes", "", mine...); json.Unmarshal(res.body, &made) != nil || made.Secret == "" {
		t.Fatalf("a new secret: %d %s", res.status, res.body)
	}
	secret, err := login.ParseCodeText(made.Secret)
	if err != nil {
		t.Fatal(err)
	}
	now := uint64(time.Now().Unix() / 30)
	body := fmt.Sprintf(`{"password":%q,"secret":%q,"code":%q}`, password, made.Secret, login.CodeAt(secret, now))
	if res := l.raw(t, "node-2", "PUT", "/v1/codes", body, mine...); res.status != 200 {
		t.Fatalf("setting up codes: %d %s", res.status, res.body)
	}
	l.AwaitApplied(t)
	for _, n := range l.Nodes() {
		canaries{"the secret of one-time codes": string(secret), "its text": made.Secret}.search(t, n)
	}
	// The next code after the one that was used. It is valid half a minute early, because clocks may differ.
	next := fmt.Sprintf(`,"code":%q`, login.CodeAt(secret, max(now+1, uint64(time.Now().Unix()/30))))
	for _, c := range []struct {
		node, code string
		want       int
		answer     string
	}{{"node-3", "", 401, "code_required"}, {"node-3", next, 200, `"factor":"code"`}, {"node-1", next, 401, "used already"}} {
		res := l.raw(t, c.node, "POST", "/v1/login", user(c.code), "Palisade-CSRF", "1")
		if res.status != c.want || !strings.Contains(string(res.body), c.answer) {
			t.Fatalf("login on %s: %d %s, want %d %s", c.node, res.status, res.body, c.want, c.answer)
		}
		l.AwaitApplied(t)
	}
	if out, err := l.cli(t, l.Nodes()[0], "user", "reset-codes", "coded"); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	if out, err := l.cli(t, l.Nodes()[0], "user", "rm", "coded"); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
