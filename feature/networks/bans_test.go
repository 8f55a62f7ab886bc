package networks

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/bans"
)

func TestOnlyABanThatMeetsAVMStartsARound(t *testing.T) {
	f := apitest.New(t)
	feed := f.Watch(f.View().Index())
	expect := func(what string, want bool) {
		t.Helper()
		view, events, err := feed.Next(t.Context())
		if got := slices.ContainsFunc(events, func(e *fsm.Event) bool { return mayBanVM(view, e) }); got != want || err != nil {
			t.Errorf("%s starts a round: %t, %v", what, got, err)
		}
	}
	ban := func(prefix string) {
		f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix(prefix)}, Reason: fsm.ReasonAttack, Note: bans.Note("sshd")})
	}
	ban("203.0.113.0/24")
	expect("a stranger's ban", false)
	f.RunVM("web", "web", "n1", "198.51.100.7")
	expect("a VM with another address", false)
	f.RunVM("mail", "mail", "n1", "203.0.113.7")
	expect("a VM with a banned address", true)
	ban("198.51.100.7/32")
	expect("a ban of a VM's address", true)
	f.Apply(fsm.AssignAddresses{ID: "web", Source: fsm.SourceBilling,
		Assignments: []fsm.Assignment{{Prefix: netip.MustParsePrefix("198.51.100.9/32"), Use: fsm.UseOnNIC}}})
	expect("a reported address", true) // for the VM's other ban
	ban("198.51.100.9/32")
	expect("a ban of a reported address", false)
}
