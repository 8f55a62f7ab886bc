package notify

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel/webhook"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// The manual has an example in Python that checks the signature of a webhook.
func TestTheExampleChecksSignatures(t *testing.T) {
	testenv.NeedPrograms(t, "python3")
	manual, err := os.ReadFile("../../docs/guides/messages.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(manual), "```python\n")
	example, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("there is no example")
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(testSecret, "whsec_"))
	if err != nil {
		t.Fatal(err)
	}
	const body = `{"type":"block"}`
	for name, c := range map[string]struct {
		at   time.Time
		sent string // the body that arrives
		want string
	}{
		"right": {time.Now(), body, "True"}, "changed": {time.Now(), `{"type":"other"}`, "False"},
		"old": {time.Now().Add(-time.Hour), body, "False"},
	} {
		stamp := strconv.FormatInt(c.at.Unix(), 10)
		script := fmt.Sprintf("%s\nprint(genuine(%q, {'Webhook-Id': 'm1', 'Webhook-Timestamp': %q, 'Webhook-Signature': %q}, b'%s'))",
			example, testSecret, stamp, "v1,"+webhook.Signature(key, "m1", stamp, []byte(body)), c.sent)
		out, err := exec.CommandContext(t.Context(), "python3", "-c", script).CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != c.want {
			t.Errorf("%s: %v %s, want %s", name, err, got, c.want)
		}
	}
}
