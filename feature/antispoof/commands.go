package antispoof

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Spoofing    spoofingCmd `cmd:"" list:"last_seen" help:"List the VMs whose packets anti-spoofing drops or reports."`
	AllowMAC    allowCmd    `cmd:"" name:"allow-mac" several:"" help:"Let a VM send from another MAC address, such as a virtual router's."`
	DisallowMAC disallowCmd `cmd:"" name:"disallow-mac" several:"" help:"Remove an allowed MAC address from a VM."`
}

type spoofingCmd struct{}

func (*spoofingCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, overviewPath, nil, func(all *spoofingOverview) error {
		var rows [][]string
		for _, vm := range all.Items {
			var sources []string
			for _, s := range vm.Sources {
				sources = append(sources, s.label())
			}
			if vm.More > 0 {
				sources = append(sources, fmt.Sprintf("%d more", vm.More))
			}
			rows = append(rows, []string{vm.VM, vm.Name, vm.Node, vm.Mode, text.Time(vm.LastSeen), strings.Join(sources, ", ")})
		}
		err := t.PrintTable([]string{"VM", "NAME", "NODE", "MODE", "LAST SEEN", "SOURCES"}, rows)
		t.Note("VMs that are checked: %d\n", all.Checked)
		if all.OnlyMAC > 0 {
			t.Note("%d of them only by MAC address, so they can use any IP address. Declare their addresses, or run palisade billing "+
				"trust-addresses\n", all.OnlyMAC)
		}
		for _, s := range all.Silent {
			t.Note("the VMs of %s are missing: %s\n", s.Node, s.Why)
		}
		return err
	})
}

type allowCmd struct {
	VM    string `arg:"" name:"vm" sets:"id" names:"vm" help:"VM id, or a unique name."`
	MAC   string `arg:"" name:"mac" help:"The MAC address, such as 00:00:5e:00:01:33."`
	Note  string `help:"Why it is allowed."`
	Force bool   `help:"Allow it even if a machine outside the fleet may use it."`
}

func (c *allowCmd) Run(ctx context.Context, t console.Terminal) error {
	var out allowedMACs
	if err := t.Send(ctx, http.MethodPost, grantsPath(c.VM), allowMACRequest{MAC: c.MAC, Note: c.Note, Force: c.Force}, &out); err != nil {
		return err
	}
	return printGrants(t, &out)
}

type disallowCmd struct {
	VM  string `arg:"" name:"vm" sets:"id" names:"vm" help:"VM id, or a unique name."`
	MAC string `arg:"" name:"mac" help:"The MAC address."`
}

func (c *disallowCmd) Run(ctx context.Context, t console.Terminal) error {
	var out allowedMACs
	if err := t.Send(ctx, http.MethodDelete, grantsPath(c.VM)+"/"+url.PathEscape(c.MAC), nil, &out); err != nil {
		return err
	}
	return printGrants(t, &out)
}

func grantsPath(vm string) string { return "/v1/vms/" + url.PathEscape(vm) + "/allowed-macs" }

func printGrants(t console.Terminal, all *allowedMACs) error {
	if t.JSON() {
		return t.PrintJSON(all)
	}
	var macs []string
	for _, g := range all.Items {
		macs = append(macs, g.label())
	}
	return t.PrintText(fmt.Sprintf("allowed MAC addresses of VM %s: %s\n", all.VM, cmp.Or(strings.Join(macs, "; "), "none")))
}

func (g *allowedMAC) label() string {
	label := cmp.Or(g.MAC, "a MAC address")
	if g.Note != "" {
		label += " (" + g.Note + ")"
	}
	if g.Suspended != "" {
		label += ", SUSPENDED because " + g.Suspended
	}
	return label
}

func (s *spoofedSource) label() string {
	switch s.Kind {
	case kindMAC:
		return cmp.Or(s.MAC, "a MAC address")
	case kindAddress:
		return s.Address
	case kindDHCP:
		return "DHCP server replies"
	case kindRouter:
		return "router advertisements or redirects"
	case kindVLAN:
		return "VLAN tags"
	}
	return "other protocols or unreadable packets"
}

// describe returns the lines of "palisade vm show" and "palisade explain".
func describe(document json.RawMessage, date func(time.Time) string) (facts []feature.Fact) {
	var d antiSpoofing
	if json.Unmarshal(document, &d) != nil {
		return nil
	}
	for _, g := range d.AllowedMACs {
		facts = append(facts, feature.Fact{Name: "extra MAC", Text: g.label()})
	}
	if d.Mode == string(fsm.SourceReport) {
		summary := "anti-spoofing only reports"
		if !d.Since.IsZero() {
			summary += fmt.Sprintf("; it would have dropped %s since %s", packetsText(d.Reported.Packets), date(d.Since))
		}
		facts = append(facts, feature.Fact{Name: "spoofing", Text: strings.TrimSuffix(summary+"; "+d.Why, "; ")})
	}
	for _, s := range d.Sources {
		fact := feature.Fact{Name: "reported", Text: fmt.Sprintf("%s: %s, last at %s", s.label(), packetsText(s.Packets), date(s.LastSeen))}
		if s.Dropped {
			fact.Name = "dropped"
		}
		if s.Allowed {
			fact.Text += " (now allowed)"
		}
		facts = append(facts, fact)
	}
	return facts
}

func packetsText(n uint64) string {
	if n == 1 {
		return "1 packet"
	}
	return fmt.Sprintf("%d packets", n)
}
