package qemu

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/wire"
)

// hoster is a fleet whose domains are transient and name neither owner nor address, as a panel's. WHMCS reports them.
type hoster struct {
	*lab
	t     *testing.T
	whmcs *whmcstest.WHMCS
}

// TestSlowAHosterWithAPanel follows docs/guides/panels.md. Then only the panel, WHMCS and complainants act: two customers swap addresses,
// are suspended while their VMs are off, pay, and are reported for spam. Whoever has paid loses no packet.
//
//test:long it boots five guests under emulation
func TestSlowAHosterWithAPanel(t *testing.T) {
	h := newHoster(t)
	guests := h.Guests()
	mover, debtor, bystander := guests[0], guests[1], guests[2]
	f := h.Flows(t)
	bystanderWires, bystanderFlows := h.wires(t, bystander.Name), f.Echo(fleet.Outside, bystander.Name)
	f.Passing(bystanderFlows)

	// The debtor's VM is off before the module is set up.
	h.powerOff(debtor)
	for _, g := range guests {
		h.shop("create", g.Name, "client="+g.Name, "ip="+g.Addresses[0], "ips="+g.Addresses[1])
	}
	h.shop("suspend", debtor.Name)
	h.followGuide()
	h.shop("cron")
	h.holds(mover, mover.Addresses)
	h.startsBlocked(debtor, debtor.Addresses)
	h.showsPaymentPage(debtor.Addresses[0])
	h.shop("unsuspend", debtor.Name)
	f.Passing(f.Echo(fleet.Outside, debtor.Name))

	payer := debtor
	h.readdress(mover, payer.Addresses)
	h.readdress(payer, mover.Addresses)
	h.shop("cron")
	h.holds(mover, payer.Addresses)
	h.holds(payer, mover.Addresses)
	f.Passing(f.Echo(fleet.Outside, mover.Name)) // the flows go to the addresses that a guest had at first
	payerWires, payerFlows := h.wires(t, payer.Name), f.Echo(fleet.Outside, mover.Name)
	// Staff decide about reports of the minute after a change, because the reporter's clock may be wrong.
	spammed := time.Now().Add(time.Minute + time.Second)
	h.Within(t, 5*time.Minute, "a minute passes", func() error {
		if time.Now().Before(spammed) {
			return errors.New("not yet")
		}
		return nil
	})
	h.isReported(payer, mover.Addresses[0], spammed)

	h.powerOff(mover)
	h.shop("suspend", mover.Name)
	h.isReported(mover, payer.Addresses[0], spammed)
	h.startsBlocked(mover, payer.Addresses)
	if page := h.visit(mover.Addresses[0]); !strings.Contains(page, payer.Name) {
		t.Errorf("visitors of the debtor's former address do not reach its next holder: %s", page)
	}
	h.shop("unsuspend", mover.Name)
	f.Passing(f.Echo(fleet.Outside, payer.Name))
	h.holds(mover, payer.Addresses)

	payerWires.lossless(t, payerFlows, h.OutsideAddresses())
	bystanderWires.lossless(t, bystanderFlows, h.OutsideAddresses())
	t.Log(h.admin("palisade status || true"))
}

// newHoster starts the agents itself, because the fleet would declare the guests' addresses. The module is installed, but not set up.
func newHoster(t *testing.T) *hoster {
	t.Helper()
	h := &hoster{lab: ownLab(t, fleet.Options{NoAgents: true}), t: t}
	for _, n := range h.Nodes() {
		h.must(h.StartAgent(t.Context(), n.Name))
	}
	h.must(errors.Join(h.AwaitReady(t.Context()), h.Connect()))
	var servers []string
	for i, g := range h.Guests() {
		h.AwaitOn(t, g.Name, g.Node)
		if vm := h.vm(g); vm.Owner != "" || len(vm.Addresses) > 0 {
			t.Fatalf("%s has the owner %q and the addresses %v", g.Name, vm.Owner, vm.Addresses)
		}
		servers = append(servers, h.Nodes()[i].API)
	}
	var err error
	h.whmcs, err = whmcstest.New(t.TempDir(), servers, h.admin("palisade token create billing --role billing"), h.CAFile())
	h.must(err)
	h.must(h.whmcs.Configure(`'products' => [], 'kind' => 'redirect'`))
	return h
}

// followGuide runs the guide's commands, and takes its settings.
func (h *hoster) followGuide() {
	h.t.Helper()
	page, err := os.ReadFile("../../docs/guides/panels.md")
	h.must(err)
	block := func(language string) string {
		_, section, _ := strings.Cut(string(page), "# Report by a module\n")
		_, rest, _ := strings.Cut(section, "```"+language+"\n")
		code, _, _ := strings.Cut(rest, "```")
		return code
	}
	for _, network := range []string{"10.90.0.0/16", "fd90::/64"} {
		h.admin(strings.Replace(block("sh"), "203.0.113.0/24", network, 1))
	}
	h.must(h.whmcs.Configure(strings.Replace(block("php"), "[3, 4]", "[1]", 1)))
	h.AwaitApplied(h.t)
	out, err := h.whmcs.Check(h.t.Context())
	h.t.Log(out)
	h.must(err)
}

func (h *hoster) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// admin runs a script on node-1, and returns its standard output.
func (h *hoster) admin(script string) string {
	h.t.Helper()
	n := h.Nodes()[0]
	cmd, err := h.Command(h.t.Context(), n.Name, "sh", "-ec",
		fmt.Sprintf(`palisade() { %s --socket %s "$@"; }; %s`, h.Binary(n.Name), n.Socket, script))
	h.must(err)
	cmd.Stderr = h.t.Output()
	out, err := cmd.Output()
	h.must(err)
	return strings.TrimSpace(string(out))
}

func (h *hoster) shop(action string, service ...string) {
	h.t.Helper()
	log, err := h.whmcs.Run(h.t.Context(), action, service...)
	h.must(err)
	h.t.Log("WHMCS:", action, service, log)
}

func (h *hoster) vm(g fleet.Guest) wire.VM {
	h.t.Helper()
	vm, err := h.Clients["node-1"].VM(h.t.Context(), g.VM)
	h.must(err)
	return vm
}

func (h *hoster) powerOff(g fleet.Guest) {
	h.t.Helper()
	h.virsh(h.t, g.Node, "destroy", g.VM)
	h.Eventually(h.t, g.Name+" is gone", func() error {
		if state := h.vm(g).State; state != "gone" {
			return errors.New(state)
		}
		return nil
	})
}

// startsBlocked starts a debtor's VM with the given addresses, and checks that none of its traffic passes, from the first one on.
func (h *hoster) startsBlocked(g fleet.Guest, addresses []string) {
	h.t.Helper()
	path := filepath.Join(h.Dir(), g.Node, g.Name+".xml")
	xml, err := os.ReadFile(path)
	h.must(err)
	moved := strings.NewReplacer("="+g.Addresses[0]+"/", "="+addresses[0]+"/", "="+g.Addresses[1]+"/", "="+addresses[1]+"/")
	h.must(os.WriteFile(path, []byte(moved.Replace(string(xml))), 0o600))
	w, began := h.wires(h.t, g.Name), time.Now()
	h.virsh(h.t, g.Node, "create", path)
	h.Within(h.t, 5*time.Minute, "the guest boots", func() error {
		if from, _ := w.tries(began, g.Node); from == 0 {
			return errors.New("nothing came from it")
		}
		return nil
	})
	h.pings(h.t, g.Name)
	h.Eventually(h.t, "the guest tries to send", func() error {
		if pings := w.count(began, func(f frame) bool { return f.fromGuest && f.ping }); pings < 20 {
			return fmt.Errorf("%d pings", pings)
		}
		return nil
	})
	w.without(h.t, began, func(f frame) bool {
		isTraffic := f.protocol == unix.ETH_P_IP || f.ping || f.client.IsValid() // a redirect lets ARP and neighbour discovery pass
		return isTraffic && (f.fromGuest || isTap(f.dev))
	})
	h.console(h.t, g.Name, "killall ping")
}

// readdress gives a guest other addresses, as a panel does: in the guest, and in WHMCS.
func (h *hoster) readdress(g fleet.Guest, to []string) {
	h.t.Helper()
	h.console(h.t, g.Name, fmt.Sprintf("ip addr del %s/16 dev eth0; ip addr del %s/64 dev eth0", g.Addresses[0], g.Addresses[1]))
	h.console(h.t, g.Name, fmt.Sprintf("ip addr add %s/16 dev eth0; ip addr add %s/64 dev eth0", to[0], to[1]))
	for _, address := range slices.Concat(g.Addresses, to) {
		_, err := h.Exec(h.t.Context(), fleet.Outside, "ip", "neigh", "flush", "to", address)
		h.must(err)
	}
	h.shop("edit", g.Name, "ip="+to[0], "ips="+to[1])
}

// holds waits until the history of owners names only a guest and its client as the present holder of the addresses.
func (h *hoster) holds(g fleet.Guest, addresses []string) {
	h.t.Helper()
	for _, address := range addresses {
		h.Eventually(h.t, g.Name+" has "+address, func() error {
			var holders struct{ Items []wire.Tenancy }
			query := map[string][]string{"address": {address}, "at": {time.Now().UTC().Format(time.RFC3339Nano)}}
			if err := h.Clients["node-1"].Get(h.t.Context(), "/v1/owners", query, &holders); err != nil {
				return err
			}
			if len(holders.Items) != 1 || holders.Items[0].Owner != g.Name {
				return fmt.Errorf("its holders are %+v", holders.Items)
			}
			return nil
		})
	}
	h.AwaitApplied(h.t)
}

// visit returns what a visitor of an address gets on port 80, or the error.
func (h *hoster) visit(address string) string {
	out, err := h.Exec(h.t.Context(), fleet.Outside, "curl", "-sSm5", "--noproxy", "*", "http://"+address+"/")
	return cmp.Or(string(out), fmt.Sprint(err))
}

func (h *hoster) showsPaymentPage(address string) {
	h.t.Helper()
	h.Eventually(h.t, address+" has the payment page", func() error {
		if page := h.visit(address); !strings.Contains(strings.ToLower(page), "suspended") {
			return errors.New(page)
		}
		return nil
	})
}

// isReported hands in a feedback report about spam from an address, which must open a case against the guest.
func (h *hoster) isReported(g fleet.Guest, address string, at time.Time) {
	h.t.Helper()
	mail := fmt.Sprintf(`From: feedback@example.org
To: abuse@example.com
Subject: complaint
Date: %[1]s
Message-ID: <%[3]s@example.org>
Content-Type: multipart/report; report-type=feedback-report; boundary=part

--part

A reader has marked this mail as spam.
--part
Content-Type: message/feedback-report

Feedback-Type: abuse
Version: 1
Source-IP: %[2]s
Arrival-Date: %[1]s

--part--
`, at.Format(time.RFC1123Z), address, rand.Text())
	var taken struct {
		Report struct{ VM, Case, Result, Why string }
	}
	h.must(h.Clients["node-1"].Upload(h.t.Context(), "/v1/reports", strings.NewReader(mail), &taken))
	if taken.Report.VM != g.VM || taken.Report.Case == "" {
		h.t.Errorf("the report about %s opens no case against %s (%s): %+v", address, g.Name, g.VM, taken.Report)
	}
}
