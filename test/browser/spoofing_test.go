package browser

import (
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

func TestSlowAReportedMACIsAllowedOnThePage(t *testing.T) {
	const mac = "00:00:5e:00:01:33"
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 1})
	err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/admin", map[string]string{"scope": "admin", "password": password}, nil)
	if err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/settings")
	b.until("the settings are shown", `document.querySelector('#s-source')`)
	b.choose("#s-source", "report")
	b.click("Save")
	b.until("it is saved", says("body", "Settings saved"))
	b.visit("/vms/vm101")
	shows := func(selector, text string) {
		t.Helper()
		b.until(selector+" shows "+text, `document.querySelector('`+selector+`')?.innerText.includes('`+text+`')`)
	}
	shows("[data-anti-spoofing]", "No forged sources")
	// The new interface announces itself over IPv6.
	out, err := l.Exec(t.Context(), "guest1", "ip", "link", "add", "v0", "link", "eth0", "address", mac, "up", "type", "macvlan")
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	shows("[data-anti-spoofing]", mac)
	b.visit("/settings")
	shows("[data-spoofing]", mac)
	b.visit("/vms/vm101")
	shows("[data-anti-spoofing]", "would be dropped")
	b.js(`(document.querySelector('[data-anti-spoofing] td button').click(), true)`, new(bool))
	b.confirm("Allow")
	shows("[data-allowed-mac]", mac)
	shows("[data-anti-spoofing]", "now allowed")
	b.click("Remove")
	b.confirm("Remove")
	b.until("the MAC address is removed", `!document.querySelector('[data-allowed-mac]')`)
}
