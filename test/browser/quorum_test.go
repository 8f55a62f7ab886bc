package browser

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// TestSlowAnAdminLosesTheQuorum: with one voter down, another can't be drained. With two down, the page still says how to make a backup,
// reports a failed export, and logs the admin out.
func TestSlowAnAdminLosesTheQuorum(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 3, GuestsPerNode: -1})
	callAPI(t, l, "PUT", "/v1/users/admin", map[string]string{"scope": "admin", "password": password})
	l.Eventually(t, "all nodes vote", func() error {
		out, err := l.Palisade(t.Context(), "node", "ls", "--json")
		if err == nil && strings.Count(strings.ReplaceAll(out, " ", ""), `"voter":true`) != 3 {
			err = fmt.Errorf("%s", out)
		}
		return err
	})
	kill := func(node string) {
		if err := l.KillAgent(t.Context(), node, syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, l, "node-1")
	b.login("admin")
	kill("node-3")
	b.visit("/nodes/node-2")
	b.click("Drain")
	b.until("the dialog warns", says("dialog", "The quorum needs this node"))
	b.click("Drain")
	b.until("it is refused", says("dialog", "node-2 is needed for the quorum, because node-3 does not answer")+" && "+
		says("dialog [role=alert]", "or tick “Drain it even if"))
	b.click("Cancel")

	kill("node-2")
	b.visit("/backups")
	b.until("the page has root's command", says("main", "palisade backup --out"))
	b.visit("/audit")
	b.clickOn("main a[download]")
	b.until("the export says why it has failed", says(".toasts", "The file was not downloaded. This node has no quorum."))
	b.js(`(document.querySelector('header summary').click(), true)`, new(bool))
	b.click("Log out")
	b.until("the login is shown", `document.querySelector('#password')`)
	var status int
	if b.js(`fetch('/v1/status').then(r => r.status)`, &status); status != http.StatusUnauthorized {
		t.Errorf("after the logout, the status is answered with %d", status)
	}
}
