package test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/sense"
)

// TestMailToAPrivateRelayIsNoIncident: guest2 is the private relay of guest1, and guest3 a public mail server.
func TestMailToAPrivateRelayIsNoIncident(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 3})
	address := func(guest string) string { v4, _ := l.Ends(t, guest); return v4.Addr.String() }
	l.palisade(t, "network", "set", address("guest1")+"/32", "private")
	l.palisade(t, "network", "set", address("guest2")+"/32", "private")
	l.palisade(t, "policy", "set", "spam", "--on", "mail", "--mode", "act", "--step", "abused public")
	// mail waits until the node has read its counters and networks again, and returns the count by which guest1 is judged.
	mail := func() uint64 {
		var traffic sense.Traffic
		next := time.Now().Add(time.Second)
		l.Eventually(t, "the counters are read", func() error {
			l.api(t, http.MethodGet, "/v1/traffic?vm=guest1", nil, &traffic)
			return errorUnless(len(traffic.VMs) == 1 && traffic.VMs[0].Mail != nil && traffic.VMs[0].Until.After(next), "not yet")
		})
		return *traffic.VMs[0].Mail
	}
	send := func(to string, mails int) {
		l.run(t, "guest1", "bash", "-c", fmt.Sprintf("for _ in {1..%d}; do true </dev/tcp/%s/25; done; true", mails, address(to)))
	}
	mail()
	send("guest2", 300)
	send("guest3", 1)
	if got, incidents := mail(), l.palisade(t, "incident", "ls"); got != 1 || strings.Contains(incidents, "guest1") {
		t.Fatalf("after one public mail and 300 private ones, %d count\n%s", got, incidents)
	}

	l.connects(t, "guest1", "guest3", 25, "0.005")
	l.Eventually(t, "the policy blocks", func() error {
		shown := l.palisade(t, "vm", "show", "guest1")
		return errorUnless(strings.Contains(shown, "mail out closed for public traffic"), shown)
	})
	l.awaitEnforced(t)
	l.reaches(t, "guest1", "guest3", 25, false)
	l.reaches(t, "guest1", "guest2", 25, true)

	l.palisade(t, "block", "add", "--all-vms", "--port", "ssh", "--public-only", "--wait", "--timeout", "60s")
	l.reaches(t, "guest2", "guest3", 22, false)
	l.reaches(t, "guest2", "guest1", 22, true)
}
