package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

const (
	gateFormat  = 6 // its release added gates, sealed bodies of SMS gateways, and the incident volume_in
	quotaFormat = 7 // its release added the incidents of quotas and reports
)

// oldSettings has a request for each kind of object that an admin can set since format 5.
func oldSettings() [][2]string {
	return [][2]string{
		{"/v1/notify/gateways/sms", `{"url":"https://sms.example.com/v1/a1b2c3d4e5f6/send?key=k","body":"to={to}&text={text}&key=s3cret"}`},
		{"/v1/notify/recipients/billing", `{"channel":"webhook","address":"https://billing.example.com/hook/a1b2c3d4e5f6g7h8?key=k",
			"secret":"whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"}`},
		{"/v1/notify/rules/all", `{"events":["incident"],"recipients":["billing"]}`},
		{"/v1/policies/all", `{"mode":"act","steps":[{"kind":"drop"}]}`},
		{"/v1/ceilings/fleet", `{"scan":300}`},
	}
}

//test:upgrade it runs the last release
func TestSettingsOfTheLastReleaseSurviveAnUpgradeAndTheWayBack(t *testing.T) {
	t.Parallel()
	settingsSurvive(t, releases(t)[0])
}

func TestReleaseSettingsOfTheReleaseBeforeLastSurviveAnUpgradeAndTheWayBack(t *testing.T) {
	t.Parallel()
	settingsSurvive(t, releases(t)[0])
}

// settingsSurvive sets each kind of object again before the upgrade is final, and then goes back. The earlier release must find what it
// has written itself. After the upgrade, what it has stored must not cover new kinds of incidents.
func settingsSurvive(t *testing.T, old string) {
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: -1, Binary: old})
	node, err := l.Clients["node-1"].Node(t.Context(), "node-1")
	if err != nil {
		t.Fatal(err)
	}
	setAll := func() {
		for _, s := range oldSettings() {
			l.api(t, http.MethodPut, s[0], json.RawMessage(s[1]), nil)
		}
	}
	use := func(binary string) {
		l.replaceTogether(t, []string{"node-1"}, binary)
		l.works(t)
	}
	setAll()
	before := l.shownSettings(t)
	use(b.Palisade)
	setAll()
	if node.Format < gateFormat {
		l.newSettingsWait(t)
	}
	use(old)
	if after := l.shownSettings(t); after != before {
		t.Errorf("%s has set\n%s\nand finds\n%s", old, before, after)
	}
	setAll()
	use(b.Palisade)
	l.on(t, "node-1", "", 0, "upgrade", "finish")
	l.awaitOlderSettings(t, node.Format)
}

func (l *lab) shownSettings(t *testing.T) string {
	t.Helper()
	var all []string
	for _, path := range []string{"/v1/notify", "/v1/policies", "/v1/ceilings"} {
		var shown json.RawMessage
		l.api(t, http.MethodGet, path, nil, &shown)
		all = append(all, string(shown))
	}
	return strings.Join(all, "\n")
}

// newSettingsWait checks the answers to an admin who uses settings that releases before gateFormat do not know.
func (l *lab) newSettingsWait(t *testing.T) {
	t.Helper()
	var policy struct{ Warning string }
	if l.api(t, http.MethodPut, "/v1/policies/gate", json.RawMessage(`{"mode":"act","steps":[{"kind":"gate"}]}`), &policy); policy.Warning == "" {
		t.Error("nothing says that the step gate can't act yet")
	}
	if text := l.on(t, "node-1", "", 0, "upgrade"); !strings.Contains(text, "new kinds of steps: gate") {
		t.Errorf("palisade upgrade says %q", text)
	}
	l.api(t, http.MethodDelete, "/v1/policies/gate", nil, nil)
	err := l.Call(t.Context(), "node-1", http.MethodPut, "/v1/notify/gateways/sms",
		json.RawMessage(`{"url":"https://sms.example.com/send","body":"to={to}&text={text}&key=new"}`), nil)
	if err == nil || !strings.Contains(err.Error(), "upgrade finish") {
		t.Errorf("a new secret that the earlier release can't seal: %v", err)
	}
}

// awaitOlderSettings waits until the status names the rule and the policy, but only if a release with this format lacks kinds of
// incidents that they would cover.
func (l *lab) awaitOlderSettings(t *testing.T, format uint32) {
	t.Helper()
	oldRule, oldPolicy := format < quotaFormat, format < gateFormat
	l.Eventually(t, "the status names what is older than some kinds", func() error {
		var status json.RawMessage
		l.api(t, http.MethodGet, "/v1/status", nil, &status)
		text := string(status)
		if strings.Contains(text, "the rule all is older") != oldRule ||
			strings.Contains(text, "the policy all is older than volume_in") != oldPolicy {
			return fmt.Errorf("the status is %s", text)
		}
		return nil
	})
}
