package notify

import (
	"slices"
	"testing"
)

func TestOnlyTheServersOfStaffAreDependencies(t *testing.T) {
	b := newBed(t)
	b.set("gateways/relay", Gateway{URL: "smtp://ann:secret@192.0.2.25", From: "palisade@example.com"})
	b.set("recipients/noc", Recipient{Channel: "chat", Address: "ntfy://192.0.2.44/alerts"})
	b.set("recipients/acme", Recipient{Channel: "chat", Address: "ntfy://192.0.2.66/alerts", Account: "acct-42"})
	var hosts []string
	for _, s := range dependencies(&b.node, &Config{}) {
		hosts = append(hosts, s.Host)
	}
	if !slices.Equal(hosts, []string{"192.0.2.25", "192.0.2.44"}) {
		t.Errorf("the dependencies are %v", hosts)
	}
}
