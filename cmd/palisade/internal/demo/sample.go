package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/state/fleetconfig"
)

// SampleVMs is the number of light VMs that AddSample needs.
const SampleVMs = 6

// SampleCustomer is the account whose VM has a quota.
const SampleCustomer = "photo-blog"

// Login is a user of the web page.
type Login struct {
	User     string `json:"user"`
	Password string `json:"password"`
}

// sample fills a fleet in the way that its staff and customers would: with commands and packets.
type sample struct {
	*fleet.Fleet
	node    fleet.Node
	binary  string
	spammer fleet.Guest
}

// AddSample gives a fleet the recommended configuration, customers, traffic, a scheduled block, a list, a quota, an incident and an abuse
// report, and returns the login of a new admin. The first two VMs get no restrictions, because the manual's examples use them.
func AddSample(ctx context.Context, f *fleet.Fleet) (*Login, error) {
	s := sample{Fleet: f, node: f.Nodes()[0], binary: f.Binary(f.Nodes()[0].Name), spammer: f.Guests()[4]}
	login := &Login{User: "demo", Password: strings.ToLower(rand.Text()[:20])}
	for _, step := range []struct{ command, input string }{
		{command: "user add " + login.User + " --role admin --password-file -", input: login.Password},
		{command: "config apply -", input: fleetconfig.Recommended},
		{command: "vm set guest1 --owner bakery"},
		{command: "vm set guest2 --owner bakery"},
		{command: "vm set guest3 --owner web-agency"},
		{command: "vm set guest4 --owner game-club"},
		{command: "vm set guest5 --owner web-agency"},
		{command: "vm set guest6 --owner " + SampleCustomer},
		{command: "quota set guest6 100GB --then 10mbit"},
		{command: "block add game-club --account --reason unpaid --at +3d"},
		{command: "list put scanners -", input: "198.18.4.0/24\n198.18.77.16/28\n198.19.0.23\n2001:db8:5ca::7\n"},
		{command: "block add scanners --list --reason attack --wait"},
	} {
		if err := s.run(ctx, step.command, step.input); err != nil {
			return nil, err
		}
	}
	visit := []string{s.binary, "demo", "visit"}
	for _, g := range f.Guests()[:SampleVMs] {
		if g.VM != s.spammer.VM {
			visit = append(visit, g.Addresses[0])
		}
	}
	if err := s.start(ctx, fleet.Outside, visit...); err != nil {
		return nil, err
	}
	if err := s.causeIncident(ctx); err != nil {
		return nil, err
	}
	return login, s.run(ctx, "report add -", s.complaint(time.Now().UTC()))
}

// causeIncident makes a VM connect to the mail port of the demo's outside host for an hour, and waits for the incident.
func (s sample) causeIncident(ctx context.Context) error {
	if err := s.start(ctx, s.spammer.VM, s.binary, "demo", "connect", "mail", s.OutsideAddresses()[0].String(), "1h"); err != nil {
		return err
	}
	if Rootless() { // without eBPF, nodes detect only floods, so the VM also receives a small one
		if err := s.run(ctx, "incident thresholds --vm "+s.spammer.Name+" flood_in=100", ""); err != nil {
			return err
		}
		if err := s.start(ctx, fleet.Outside, "ping", "-q", "-i", "0.011", "-s", "5000", "-w", "3600", s.spammer.Addresses[0]); err != nil {
			return err
		}
	}
	return fleet.Until(ctx, 2*time.Minute, 250*time.Millisecond, func() error {
		var incidents struct{ Items []struct{ VM string } }
		if err := s.Call(ctx, s.node.Name, http.MethodGet, "/v1/incidents", nil, &incidents); err != nil {
			return err
		}
		for _, incident := range incidents.Items {
			if incident.VM == s.spammer.VM {
				return nil
			}
		}
		return errors.New(s.spammer.Name + " has no incident yet; palisade status may say why")
	})
}

func (s sample) complaint(now time.Time) string {
	return fmt.Sprintf("From: postmaster@example.org\nTo: abuse@example.net\nDate: %s\nSubject: Spam from %s\n\n"+
		"Our mail server received spam from %[2]s at %s. Please stop it.\n",
		now.Format(time.RFC1123Z), s.spammer.Addresses[0], now.Format(time.RFC3339))
}

// run runs a command of palisade on the first node.
func (s sample) run(ctx context.Context, command, input string) error {
	cmd := exec.CommandContext(ctx, s.binary, append([]string{"--socket", s.node.Socket}, strings.Fields(command)...)...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Env = []string{} // the user's PALISADE_SERVER may name a real fleet
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("palisade %s: %w: %s", command, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// start starts a program in a namespace of the fleet. Taking the fleet down ends it.
func (s sample) start(ctx context.Context, where string, argv ...string) error {
	cmd, err := s.Command(context.WithoutCancel(ctx), where, argv...)
	if err != nil {
		return err
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd.Start()
}
