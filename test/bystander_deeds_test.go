package test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/test/rig"
)

// deed is something that is done to one customer, or by him.
type deed struct {
	name string
	fits func(fleet.Guest) bool // the guests to which it can be done; nil: all
	// do returns once the deed is in force, with the names of the guests that it cuts off, in the order of the fleet.
	do func(t *testing.T, l *lab, g fleet.Guest) (cut []string, undo func())
	// then follows while the packets of these guests are counted; it may be nil.
	then func(t *testing.T, l *lab, g fleet.Guest)
	// nodeDown is a node that is down for a while, so that its guests lose packets; it may be "".
	nodeDown string
}

func (d deed) canBeDoneTo(g fleet.Guest) bool { return d.fits == nil || d.fits(g) }

// deeds returns all kinds of deeds of TestBystandersNoticeNothing.
func deeds() []deed {
	return []deed{
		{name: "the command line blocks", fits: func(g fleet.Guest) bool { return len(g.PrivateNICs) > 0 }, do: blockByCommand},
		{name: "the command line blocks the standby", fits: func(g fleet.Guest) bool { return g.Name == "carol-standby" }, do: blockByCommand},
		{name: "the API blocks the account of", do: blockAccount},
		{name: "the API blocks the account and app of", fits: func(g fleet.Guest) bool { return g.Owner == appOwners[0] }, do: blockAccount},
		{name: "a bulk request rejects", fits: func(g fleet.Guest) bool { return g.Bridge != "" }, do: rejectInBulk},
		{name: "a sync blocks", do: blockBySync},
		{name: "an export with look-alike names blocks", do: blockByExport},
		{name: "WHMCS suspends", do: suspendInWHMCS},
		{name: "a pasted log names", fits: func(g fleet.Guest) bool { return !g.DHCP }, do: blockPasted},
		{name: "a policy blocks", fits: func(g fleet.Guest) bool { return g.Bridge == "" }, do: blockByPolicy},
		{name: "a report that a person confirms blocks", fits: func(g fleet.Guest) bool { return g.Bridge == "" }, do: blockByReport},
		{name: "readers report the honest mail server", fits: func(g fleet.Guest) bool { return g.Bridge == "" }, do: reportHonestMail},
		{name: "an app is run over another by the owner of", do: deployOverOthers},
		{name: "an app is linked to", fits: func(g fleet.Guest) bool { return len(g.PrivateNICs) > 0 }, do: linkApp},
		{name: "a quota cuts off", fits: func(g fleet.Guest) bool { return g.DHCP }, do: blockByQuota},
		{name: "mail is closed for all but", do: closeMail},
		{name: "the panel suspends", do: suspend},
		{name: "the panel reinstalls", do: reinstall},
		{name: "a migration moves the blocked", fits: func(g fleet.Guest) bool { return g.DHCP }, do: blockByCommand, then: migrate},
		{name: "a link and a takeover connect", fits: func(g fleet.Guest) bool { return g.DHCP }, do: moveAway},
	}
}

// liftAll returns a function that lifts all blocks.
func (l *lab) liftAll(t *testing.T) func() { return func() { l.Heal(t) } }

func blockByCommand(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	l.on(t, "node-1", "", 0, "block", "add", "--vm", g.VM, "--reason", "abuse", "--wait", "--timeout", "20s")
	return []string{g.Name}, l.liftAll(t)
}

func blockAccount(t *testing.T, l *lab, g fleet.Guest) (cut []string, undo func()) {
	l.Block(t, "node-1", client.Target{Account: g.Owner})
	for _, other := range l.Guests() {
		if other.Owner == g.Owner {
			cut = append(cut, other.Name)
		}
	}
	return cut, l.liftAll(t)
}

func rejectInBulk(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	l.on(t, "node-1", fmt.Sprintf(`{"target":{"vm":%q},"kind":"reject","reason":"abuse"}`, g.VM), 0, "block", "bulk", "-")
	l.awaitEnforced(t)
	return []string{g.Name}, l.liftAll(t)
}

func blockBySync(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	l.on(t, "node-1", g.VM+"\n", 0, "block", "sync", "--reason", "unpaid", "--vm", "-")
	l.awaitEnforced(t)
	return []string{g.Name}, l.liftAll(t)
}

// blockByExport sends a table whose other lines are ambiguous: 142 is a VM and an account, and erin's VM is named like alice's address.
// An SQL error follows, which must not unblock the guest.
func blockByExport(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	sync := func(exit int, export string, flags ...string) {
		t.Helper()
		l.on(t, "node-1", export, exit, append([]string{"block", "sync", "--reason", "unpaid", "--allow-lifting", "5", "-"}, flags...)...)
	}
	alice := l.guest(t, "alice-web")
	sync(3, fmt.Sprintf("142\n%s\n", alice.Addresses[0]))
	sync(0, fmt.Sprintf("+----+\n| vm | client |\n+----+\n| %s | %s |\n| NULL | 443 |\n+----+\n", g.VM, g.Owner),
		"--by", "id", "--column", "vm", "--owner-column", "client")
	sync(3, "ERROR 1146 (42S02) at line 1: Table 'billing.service' doesn't exist\n")
	return []string{g.Name}, func() { sync(0, "") }
}

// suspendInWHMCS suspends the guest's service, whose customer has typed the name of another customer's VM as its domain. Another unpaid
// service has no VM, and an add-on of a paid one is suspended, too.
func suspendInWHMCS(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	b := newBilling(t, l)
	guests := l.Guests()
	other := guests[slices.IndexFunc(guests, func(o fleet.Guest) bool { return o.Owner != g.Owner })]
	b.do("create", other.Name, "client="+g.Owner, "vmid="+g.Name)
	b.do("create", other.VM, "client="+g.Owner, "product=3")
	b.do("create", "paid.example.org", "client="+other.Owner, "vmid="+other.Name)
	b.do("suspend", other.Name)
	b.do("suspend", other.VM)
	b.do("suspend", "paid.example.org", "addon=1")
	b.do("cron")
	return []string{g.Name}, func() { b.do("unsuspend", other.Name) }
}

// blockPasted blocks what the page would tick in a log whose port and status are the ids of other customers' VMs.
func blockPasted(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	var named wire.Named
	l.api(t, http.MethodPost, "/v1/search", wire.Text{Text: "connect from " + g.Name + " to port 443\nstatus 142 sent"}, &named)
	for _, thing := range named.Items {
		if thing.Sure {
			l.Block(t, "node-1", thing.Target)
		}
	}
	return []string{g.Name}, l.liftAll(t)
}

// blockByPolicy lets the guest scan the ports of the outside host, until its policy blocks it.
func blockByPolicy(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	l.on(t, "node-1", "", 0, "policy", "set", "scans", "--vm", g.VM, "--on", "scan", "--mode", "act", "--step", "drop",
		"--max-vms", "10000")
	scan, err := l.Command(t.Context(), g.VM, l.Binary(g.Node), "demo", "connect", "scan", l.OutsideAddresses()[0].String(), "2m")
	if err == nil {
		err = scan.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func(scan *exec.Cmd) { _, _ = scan.Process.Kill(), scan.Wait() }(scan)
	l.awaitBlocked(t, g)
	return []string{g.Name}, func() {
		l.api(t, http.MethodDelete, "/v1/policies/scans", nil, nil)
		l.Heal(t)
	}
}

// blockByReport hands in a report without an address. A person says whose it is and confirms it, and the policy blocks.
func blockByReport(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	l.palisade(t, "policy", "set", "reports", "--on", "report_phishing", "--mode", "act", "--step", "drop", "--max-vms", "10000")
	id := strings.Fields(l.on(t, "node-1", "phishing at a site of "+g.Name+", ticket "+rand.Text(), 0, "report", "add", "-"))[1]
	var report struct{ Case string }
	l.api(t, http.MethodPost, "/v1/reports/"+id+"/assign", map[string]any{"address": g.Addresses[0], "at": time.Now()}, &report)
	l.palisade(t, "report", "confirm", report.Case)
	l.awaitBlocked(t, g)
	return []string{g.Name}, func() {
		l.palisade(t, "report", "close", report.Case)
		l.api(t, http.MethodDelete, "/v1/policies/reports", nil, nil)
		l.Heal(t)
	}
}

// reportHonestMail lets a guest begin 80 connections to a mail port, four fifths of its ceiling. Three domains report spam, and the policy
// for such reports must leave the guest alone.
func reportHonestMail(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	l.palisade(t, "policy", "set", "junk", "--on", "report_mail", "--mode", "act", "--step", "drop", "--max-vms", "10000")
	var sent time.Time
	sendOnceAMinute := func() { // also across rounds. The first burst does not count if the VM has only just been installed.
		var traffic struct{ VMs []struct{ Mail int } }
		l.api(t, http.MethodGet, "/v1/traffic?vm="+g.VM, nil, &traffic)
		if len(traffic.VMs) == 1 && traffic.VMs[0].Mail == 0 && time.Since(sent) > time.Minute {
			l.run(t, g.VM, "bash", "-c", fmt.Sprintf("for _ in {1..80}; do true </dev/tcp/%s/587; done; true", l.OutsideAddresses()[0]))
			sent = time.Now()
		}
	}
	var report struct{ Case, Result, Why string }
	for n := range 3 {
		mail := fmt.Sprintf("From: reader@provider%d.example\nSubject: complaint\n\nspam from %s, ticket %s", n, g.Name, rand.Text())
		id := strings.Fields(l.on(t, "node-1", mail, 0, "report", "add", "-"))[1]
		l.Within(t, 2*time.Minute, "the connections are counted", func() error {
			sendOnceAMinute()
			claim := map[string]any{"address": g.Addresses[0], "at": time.Now(), "kind": "mail"}
			l.api(t, http.MethodPost, "/v1/reports/"+id+"/assign", claim, &report)
			return errorUnless(report.Result == "not_measurable" && strings.Contains(report.Why, "below the VM's threshold"), report.Why)
		})
	}
	return nil, func() {
		l.palisade(t, "report", "close", report.Case)
		l.api(t, http.MethodDelete, "/v1/policies/junk", nil, nil)
	}
}

// awaitBlocked waits until a policy has blocked a guest, and all nodes enforce that.
func (l *lab) awaitBlocked(t *testing.T, g fleet.Guest) {
	t.Helper()
	l.Eventually(t, "the policy blocks "+g.Name, func() error {
		vm, err := l.Clients["node-1"].VM(t.Context(), g.VM)
		if err == nil && !vm.Blocked {
			err = errors.New("it is not blocked")
		}
		return err
	})
	l.awaitEnforced(t)
}

// blockByQuota gives a guest a quota that its traffic uses up at once.
func blockByQuota(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	l.palisade(t, "quota", "set", g.VM, "1kB", "--then", "block", "--day", calendar.BillingDay())
	cutOff := func(want bool) {
		l.Eventually(t, "the quota is carried out", func() error {
			// One request only: while the verdict changes, two routes that are asked one after the other may disagree.
			vm, err := l.Clients["node-1"].VM(t.Context(), g.VM)
			if err != nil {
				return err
			}
			return errorUnless((vm.Restriction.Verdict == wire.VerdictCutOff) == want, l.palisade(t, "quota", "show", g.VM))
		})
	}
	cutOff(true)
	l.awaitEnforced(t)
	return []string{g.Name}, func() {
		l.palisade(t, "quota", "extend", g.VM, "1TB")
		cutOff(false)
		l.palisade(t, "quota", "rm", g.VM)
	}
}

func closeMail(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	id := strings.Fields(l.palisade(t, "block", "add", "--all-vms", "--port", "smtp", "--direction", "out", "--wait", "--timeout", "20s"))[0]
	var exception struct{ ID string }
	if err := json.Unmarshal([]byte(l.palisade(t, "block", "except", id, g.VM, "-o", "json")), &exception); err != nil {
		t.Fatal(err)
	}
	return nil, func() {
		l.palisade(t, "exemption", "rm", exception.ID) // an exception outlasts its block
		l.Heal(t)
	}
}

func suspend(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	panel := func(action string) {
		cmd := exec.CommandContext(t.Context(), l.Binary(g.Node), "demo", "panel", "--state", l.Dir(), action, g.VM)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", action, err, out)
		}
	}
	panel("suspend")
	l.awaitEnforced(t)
	return []string{g.Name}, func() { panel("unsuspend") }
}

// reinstall replaces a guest with a new VM of the same name, which must get the old one's settings. `successor follow` transfers them only
// for VMs without a billing service. If an earlier test step created such a service, the transfer is confirmed with `successor accept`.
func reinstall(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	before := l.settingsOf(t, g)
	type ofVM struct{ VM, State string }
	var services, successors struct{ Items []ofVM }
	l.api(t, http.MethodGet, "/v1/billing/services?limit=1000", nil, &services)
	installed, err := l.Reinstall(t.Context(), g.VM)
	if err != nil {
		t.Fatal(err)
	}
	if slices.ContainsFunc(services.Items, func(s ofVM) bool { return s.VM == g.VM }) {
		l.Eventually(t, "staff are asked about the new VM", func() error {
			l.api(t, http.MethodGet, "/v1/successors", nil, &successors)
			return errorUnless(slices.Contains(successors.Items, ofVM{installed.VM, "asked"}), fmt.Sprint(successors.Items))
		})
		l.palisade(t, "successor", "accept", installed.VM)
	}
	l.Eventually(t, "the new VM has the settings of the old one", func() error {
		if _, err := l.Clients["node-1"].VM(t.Context(), installed.VM); err != nil {
			return err
		}
		if now := l.settingsOf(t, installed); now != before {
			return fmt.Errorf("it has\n%s\nwant\n%s", now, before)
		}
		return nil
	})
	return nil, func() {}
}

func migrate(t *testing.T, l *lab, g fleet.Guest) {
	to := "node-1"
	if g.Node == to {
		to = "node-3"
	}
	if _, err := l.Migrate(t.Context(), g.VM, to); err != nil {
		t.Fatal(err)
	}
	l.AwaitOn(t, g.VM, to)
}

// awaitEnforced waits until all nodes enforce all active blocks.
func (l *lab) awaitEnforced(t *testing.T) {
	t.Helper()
	api := l.Clients["node-1"]
	for b, err := range api.Blocks(t.Context(), client.BlockFilter{State: "active"}) {
		if err != nil {
			t.Fatal(err)
		}
		if r, err := api.BlockReceipts(t.Context(), b.ID, rig.InForce().Timeout); err != nil || !r.Complete {
			t.Fatalf("receipts of %s: %+v, %v", b.ID, r, err)
		}
	}
}

// moveAway migrates a guest from node-1 into a bridge of node-3 that is another segment, and lets node-2 take over its link.
func moveAway(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if g.Node != "node-1" {
		l.Move(t, g.VM, "node-1")
	}
	l.awaitNetwork(t, l.guest(t, g.VM), func(kind string) bool { return kind == "bridge" }) // node-1 has seen the VM in its home segment
	l.run(t, "node-3", "ip", "link", "add", "far0", "up", "type", "bridge")
	_, _, err := l.MoveWire(t.Context(), g.VM, "node-3")
	must(err)
	l.run(t, "node-3", "ip", "link", "set", g.Tap, "master", "far0")
	must(l.Tell(g.VM, "node-3", "incoming"))
	l.Eventually(t, "it has a link", func() error { return errorUnless(l.linked(t, g.VM) == "node-1 node-3", "not yet") })
	must(errors.Join(l.Tell(g.VM, "node-3", "running"), l.Forget(g.VM, "node-1")))
	l.awaitSpare(t, g.VM)
	l.on(t, "node-1", "", 0, "node", "drain", "node-1")
	l.Eventually(t, "node-2 has taken over", func() error {
		links := l.links(t, g.VM)
		return errorUnless(len(links) == 1 && links[0].Home == "node-2" && links[0].Why == "", fmt.Sprint(links))
	})
	return nil, func() {
		l.on(t, "node-1", "", 0, "node", "undrain", "node-1")
		l.on(t, "node-1", "", 0, "vm", "home", g.VM, "--here", "--bridge", "br0")
		l.run(t, "node-3", "ip", "link", "delete", "far0")
	}
}

func errorUnless(holds bool, text string) error {
	if holds {
		return nil
	}
	return errors.New(text)
}
