package browser

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/test/rig"
)

// endpoint returns a guest of the fleet as an end of test packets.
func endpoint(t *testing.T, l *rig.Rig, name string) *testnet.Endpoint {
	t.Helper()
	g, err := l.Guest(name)
	if err != nil {
		t.Fatal(err)
	}
	v4, _ := l.Ends(t, name)
	return &testnet.Endpoint{Name: name, NS: testnet.OpenNamespace(t, g.Netns), V4: v4.Addr}
}

// TestAFloodedVMIsProtectedInTwoClicks floods a guest while the overview has ten warnings: on a desktop without a policy, and on a phone
// with a policy that waits for approval. The victim must then resolve names and serve its client, until the response ends with the
// incident.
func TestAFloodedVMIsProtectedInTwoClicks(t *testing.T) {
	l := lab(t)
	for i := range 10 {
		callAPI(t, l, "POST", "/v1/blocks", map[string]any{
			"target": map[string]string{"prefix": fmt.Sprintf("198.18.9.%d", i+1)}, "reason": "manual", "confirm_within": "10m",
		})
	}
	client := endpoint(t, l, "guest2")
	client.StartDNS(t)
	from, _ := l.Ends(t, fleet.Outside)
	outside := &testnet.Endpoint{Name: fleet.Outside, NS: testnet.OpenNamespace(t, from.Netns)}
	b := open(t, l, "node-1")
	b.login("operator")
	b.until("the overview is full of warnings", `+document.querySelector('[data-needs]')?.dataset.needs >= 10`)

	protect := func(name, button string, width int64) {
		t.Helper()
		victim := endpoint(t, l, name)
		victim.Echoes(t, 443)
		reached := victim.CountForged(t)
		callAPI(t, l, "PUT", "/v1/ceilings/"+name, map[string]int{"udp_flood": 300})
		defer outside.FloodAs(t, "udp_flood", victim.V4)()
		b.until("the attack comes first", says("[data-need]", "UDP flood: "+name))
		b.until("its button is on the first screen", onScreen(button))
		b.fits("the overview", width)
		old := client.Connects(t, victim.V4, 443)
		testnet.Transfers(t, "before the response", old)

		b.visit("/vms/" + id(t, l, name))
		b.until("the VM's page offers the response, too", onScreen(button))
		b.press("b")
		b.pick("Under attack")
		b.until("the recipe is a gate, and the dialog leads to the response",
			`document.querySelector('dialog input[value=gate]:checked') && `+says("dialog", "ends with the attack"))
		b.click("Cancel")
		b.visit("/")
		b.job("to protect a flooded VM", 2, func() {
			b.click(button)
			b.until("the dialog explains the steps and their end", says("dialog [data-step=gate]", "such as DNS")+" && "+
				says("dialog [data-step=sources]", "not forged")+" && "+says("dialog [data-ends]", "10m after the incident"))
			b.until("its button is on the screen", onScreen("Start now"))
			b.click("Start now")
		})
		b.until("the overview says that the flood is held back", `document.querySelector('[data-gated=holds]')`)
		l.Eventually(t, "the flood ends before the victim", func() error {
			from, before := time.Now(), reached()
			time.Sleep(time.Second) // to measure a rate takes some time
			if count, seconds := float64(reached()-before), time.Since(from).Seconds(); count > 300*seconds {
				return fmt.Errorf("%.0f packets a second reach it", count/seconds)
			}
			return nil
		})
		victim.Resolves(t, client)
		testnet.Transfers(t, "a known client", old, client.Connects(t, victim.V4, 443))

		callAPI(t, l, "PUT", "/v1/ceilings/"+name, map[string]int{"udp_flood": 100_000}) // ends the incident at once
		b.until("the incident is over", `!document.querySelector('[data-gated]')`)
		b.visit("/vms/" + id(t, l, name))
		b.until("the gate has ended with it", `document.querySelector('[data-verdict=online]')`)
		b.visit("/")
	}
	protect("guest3", "Mitigate guest3: UDP flood", 1440)

	var policies struct {
		Recommended []map[string]any `json:"recommended"`
	}
	if err := l.Call(t.Context(), "node-1", http.MethodGet, "/v1/policies", nil, &policies); err != nil {
		t.Fatal(err)
	}
	policy := policies.Recommended[0]
	path := fmt.Sprint("/v1/policies/", policy["name"])
	delete(policy, "name")
	callAPI(t, l, "PUT", path, policy)
	t.Cleanup(func() {
		if err := l.Call(context.WithoutCancel(t.Context()), "node-1", http.MethodDelete, path, nil, nil); err != nil {
			t.Error(err)
		}
	})
	b.size(360, 740, true)
	b.scheme(true)
	protect("guest5", "Approve: guest5", 360)
	b.quiet()
}

// onScreen is an expression that is true if a whole button can be seen without scrolling, and nothing covers it.
func onScreen(name string) string {
	return fmt.Sprintf(`(e => { const r = e?.getBoundingClientRect();
		return r && [[r.left + 4, r.top + 4], [r.right - 4, r.bottom - 4]].every(p => e.contains(document.elementFromPoint(...p))) })(%s)`,
		button(name))
}
