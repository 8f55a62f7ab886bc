package events

import (
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestWhichRolesGetEachEvent(t *testing.T) {
	const auditors, readers = "admin auditor", "admin auditor operator support viewer"
	const withBilling = "admin auditor billing operator support viewer"
	web := fsm.Target{VM: "web"}
	for name, c := range map[string]struct {
		event fsm.Event
		want  string
	}{
		"token":      {fsm.Event{Token: &fsm.Token{}}, auditors},
		"user":       {fsm.Event{User: &fsm.User{}}, auditors},
		"session":    {fsm.Event{Session: &fsm.Session{}}, auditors},
		"fleet":      {fsm.Event{Fleet: &fsm.Fleet{}}, auditors},
		"join token": {fsm.Event{JoinToken: &fsm.JoinToken{}}, auditors},
		"list":       {fsm.Event{List: &fsm.List{}}, readers},
		"abuse":      {fsm.Event{Block: &fsm.Block{Target: web, Reason: fsm.ReasonAbuse}}, readers},
		"unpaid":     {fsm.Event{Block: &fsm.Block{Target: web, Reason: fsm.ReasonUnpaid}}, withBilling},
		"VM":         {fsm.Event{VM: &fsm.VM{}}, withBilling},
		"account":    {fsm.Event{Account: &fsm.Account{}}, withBilling},
	} {
		var roles []string
		for _, scope := range fsm.Scopes() {
			if len(Visible([]*fsm.Event{&c.event}, scope)) > 0 {
				roles = append(roles, string(scope))
			}
		}
		slices.Sort(roles)
		if got := strings.Join(roles, " "); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
