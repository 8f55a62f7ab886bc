package test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// supportDesk is a member of staff with the role support, who types the commands of the support guide.
type supportDesk struct {
	*lab
	t       *testing.T
	guide   string
	connect []string // the flags with which the program calls a node
	// values replace the guide's placeholders and examples.
	values map[string]string
	flows  *rig.Flows
	// visits go from a public address to the customer's VM, and back.
	visits []*probe.Flow
}

func newSupportDesk(t *testing.T) *supportDesk {
	l := newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: 1})
	d := &supportDesk{lab: l, t: t, guide: read(t, "../docs/guides/support.md"), flows: l.Flows(t)}
	var token wire.NewToken
	l.api(t, http.MethodPost, "/v1/tokens", wire.TokenRequest{Name: "desk", Scope: "support"}, &token)
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token.Secret), 0o600); err != nil {
		t.Fatal(err)
	}
	d.connect = []string{"--server", l.Nodes()[1].API, "--ca", l.CAFile(), "--token-file", file} // neither the VM's node nor the leader
	d.admin("vm set guest1 --owner shop")
	d.admin("quota count on") // now, so that the ticket about the quota need not wait for its traffic
	l.api(t, http.MethodPost, "/v1/account-profiles", json.RawMessage(`{"items":[{"account":"shop","email":"ann@example.com"}]}`), nil)
	l.AwaitApplied(t)
	l.Pin(t, fleet.Outside, "guest1")
	router, _ := l.Ends(t, fleet.Outside)
	vm, _ := l.Ends(t, "guest1")
	visitor := probe.End{Netns: router.Netns, Addr: netip.MustParseAddr("203.0.113.9")}
	l.inside(t, fleet.Outside, "ip", "address", "add", visitor.Addr.String(), "dev", "lo")
	l.inside(t, "guest1", "ip", "route", "add", visitor.Addr.String(), "via", router.Addr.String())
	d.values = map[string]string{
		"VM": "guest1", "guest5": "guest1", "ACCOUNT": "shop", "10.90.1.1": vm.Addr.String(), "ADDRESS": visitor.Addr.String(),
	}
	d.visits = []*probe.Flow{d.flows.One(fleet.Outside, "guest1", visitor, vm), d.flows.One("guest1", fleet.Outside, vm, visitor)}
	d.flows.Passing(d.visits)
	return d
}

func (d *supportDesk) arguments(command string) []string {
	var words []string
	for word := range strings.FieldsSeq(command) {
		words = append(words, strings.Fields(cmp.Or(d.values[word], word))...)
	}
	return words
}

// admin runs a command as root, to cause a ticket.
func (d *supportDesk) admin(command string) string {
	d.t.Helper()
	return d.on(d.t, "node-1", "", 0, d.arguments(command)...)
}

// cutOff has an admin add a block, and checks that it stops the visitor.
func (d *supportDesk) cutOff(command string) {
	d.t.Helper()
	d.values["ID"] = regexp.MustCompile(`\bb\d+\b`).FindString(d.admin(command + " --wait --timeout 60s"))
	d.flows.Silent(d.visits, time.Now())
}

func (d *supportDesk) try(command string) (string, error) {
	out, err := exec.CommandContext(d.t.Context(), d.Binary("node-2"), append(d.arguments(command), d.connect...)...).CombinedOutput()
	return string(out), err
}

// follow runs a command that the guide has, word for word, and checks that its output has a text.
func (d *supportDesk) follow(command, want string) string {
	d.t.Helper()
	if !regexp.MustCompile(regexp.QuoteMeta("palisade "+command) + "(`| *#|\n)").MatchString(d.guide) {
		d.t.Errorf("the guide lacks the command %q", command)
	}
	d.AwaitApplied(d.t)
	out, err := d.try(command)
	if err != nil || !strings.Contains(out, want) {
		d.t.Fatalf("palisade %s: %v; want %q in:\n%s", command, err, want, out)
	}
	return out
}

// expect checks that an output has whole lines that match a pattern.
func (d *supportDesk) expect(out, pattern string) {
	d.t.Helper()
	if !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(out) {
		d.t.Errorf("no line matches %s in:\n%s", pattern, out)
	}
}

func (d *supportDesk) isRefused(command string) {
	d.t.Helper()
	d.AwaitApplied(d.t)
	if out, err := d.try(command); err == nil || !strings.Contains(out, "ask an operator") {
		d.t.Errorf("palisade %s: %v\n%s", command, err, out)
	}
}

// TestSupportSolvesTheTicketsOfItsGuide causes each ticket as an admin, and solves it with the role support and the guide's commands.
func TestSupportSolvesTheTicketsOfItsGuide(t *testing.T) {
	t.Parallel()
	d := newSupportDesk(t)
	d.follow("account ls --search ann@example.com", "shop")
	d.follow("vm ls --account ACCOUNT", "guest1")
	d.unpaid()
	d.abuse()
	d.falseAlarm()
	d.quota()
	d.closedPort()
	d.nuisance()
	d.listed()
	d.ban()
	d.bill()
	d.legal()
	d.follow("history guest5", "token:desk")
	d.follow("status", "node")
	d.admin("account site --url https://status.example.net --name Example")
	d.follow("account url ACCOUNT", "https://status.example.net/")
}

func (d *supportDesk) unpaid() {
	d.cutOff("block add ACCOUNT --account --reason unpaid --note invoice-17")
	d.follow("vm show guest5", "cut off")
	d.follow("block show ID", "invoice-17")
	d.follow("exemption add ACCOUNT --account --reason unpaid --for 3d", "exempt")
	d.flows.Passing(d.visits)
}

func (d *supportDesk) abuse() {
	d.cutOff("block add VM --reason abuse")
	d.follow("unblock VM --reason abuse --wait", "")
	d.flows.Passing(d.visits)
	d.follow("block undo ID", "")
	d.awaitEnforced(d.t)
	d.flows.Silent(d.visits, time.Now())
	d.follow("unblock VM --reason abuse --wait", "")
	d.flows.Passing(d.visits)
}

func (d *supportDesk) falseAlarm() {
	policy := `{"vm":"guest1","on":["mail"],"mode":"act","steps":[{"kind":"drop"}]}`
	d.api(d.t, http.MethodPut, "/v1/policies/spam", json.RawMessage(policy), nil)
	stop := d.connects(d.t, "guest1", "guest2", 25, "0.02")
	d.Eventually(d.t, "the policy blocks the newsletter", func() error {
		var out response.Answers
		d.api(d.t, http.MethodGet, "/v1/answers?vm=guest1&state=acting", nil, &out)
		if len(out.Items) == 0 || len(out.Items[0].Blocks) == 0 {
			return d.unanswered(d.t, "node-1")
		}
		d.values["INCIDENT"] = out.Items[0].Incident
		return nil
	})
	stop()
	d.awaitEnforced(d.t)
	d.flows.Silent(d.visits, time.Now())
	d.follow("incident ls guest5", d.values["INCIDENT"])
	d.follow("incident expect INCIDENT", "is expected")
	d.flows.Passing(d.visits)
	d.admin("policy rm spam")
}

func (d *supportDesk) quota() {
	d.admin("quota set VM 1kB --then block --day " + calendar.BillingDay())
	d.says(d.t, "node-1", "cut off", "vm", "show", "guest1")
	d.awaitEnforced(d.t)
	d.flows.Silent(d.visits, time.Now())
	d.follow("quota extend VM 500GB", "500 GB")
	d.flows.Passing(d.visits)
}

func (d *supportDesk) closedPort() {
	d.admin("block add --all-vms --port tcp/25 --direction out --reason no-mail --force --wait")
	d.reaches(d.t, "guest1", fleet.Outside, 25, false)
	d.follow("exemption add VM --port tcp/25", "exempt")
	d.reaches(d.t, "guest1", fleet.Outside, 25, true)
	d.reaches(d.t, "guest2", fleet.Outside, 25, false)
	d.admin("block add --all-vms --port tcp/25 --direction out --reason legal --force --wait")
	d.reaches(d.t, "guest1", fleet.Outside, 25, false)
}

func (d *supportDesk) ban() {
	const explain = "explain --src 203.0.113.9 --dst 10.90.1.1 --port 443"
	d.cutOff("block add ADDRESS --reason attack --force")
	d.follow(explain, d.values["ID"])
	d.follow("exemption add ADDRESS --bans --for 1d", "exempt")
	d.flows.Passing(d.visits)
	d.awaitEnforced(d.t)
	d.follow(explain, "pass")
}

// listed is the ticket of a visitor who was in a list earlier.
func (d *supportDesk) listed() {
	d.on(d.t, "node-1", "203.0.113.0/24\n198.18.0.0/22\n", 0, "list", "put", "pests", "-")
	d.cutOff("block add pests --list --reason attack")
	d.admin("list patch pests --remove 203.0.113.0/24")
	d.flows.Passing(d.visits)
	out := d.follow("history ADDRESS", "")
	d.expect(out, `.* entered list .* list pests +203\.0\.113\.9, as part of 203\.0\.113\.0/24 .*`)
	d.expect(out, `.* left list +`+d.values["ID"]+` +list pests .*`)
}

// bill needs the traffic of the earlier tickets.
func (d *supportDesk) bill() {
	out := d.follow("traffic guest5 --days", "")
	d.expect(out, `\d{4}-\d\d-\d\d .*B +[1-9]\d* +\S+`)
	d.expect(out, `invoice .*B +[1-9]\d* +-`)
	d.follow("traffic guest5 --days --month 2026-11", "no traffic")
}

func (d *supportDesk) nuisance() {
	d.follow("block add VM --from ADDRESS --for 7d --wait", "in force")
	d.flows.Silent(d.visits[:1], time.Now())
	d.flows.Passing(d.visits[1:])
	d.values["--flows"] = "--flows --seconds 1"
	d.expect(d.follow("traffic guest5 --flows", ""), `in +203\.0\.113\.9 +udp .* 0 +drop +b\d+`)
	if out, err := d.try("traffic VM --flows --pcap " + filepath.Join(d.t.TempDir(), "flows.pcap")); !strings.Contains(out, "[forbidden]") {
		d.t.Errorf("the role asks for the packets' contents: %v\n%s", err, out)
	}
	d.follow("unblock VM --from ADDRESS", "")
	d.flows.Passing(d.visits)
	d.isRefused("block add VM --reason abuse")
}

func (d *supportDesk) legal() {
	d.cutOff("block add VM --reason legal")
	since := time.Now()
	d.isRefused(fmt.Sprint("unblock ", d.values["ID"]))
	d.isRefused("exemption add VM --reason legal --for 1d")
	d.flows.Silent(d.visits, since)
}
