package sense

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/palisade/palisade/internal/util/console"
)

type commands struct {
	Traffic  trafficCmd  `cmd:"" list:"" help:"List the VMs with the most traffic now."`
	Incident incidentCmd `cmd:"" help:"List abuse by VMs and attacks on them, and set the thresholds for detecting them."`
}

type trafficCmd struct {
	VM    string `arg:"" optional:"" names:"vm" help:"Only this VM: its id, or a unique name."`
	Order string `enum:"bytes,packets,bytes_in,bytes_out,packets_in,packets_out,connections,mail" default:"bytes" help:"What the VMs are sorted by: ${enum}; in is to the VM, mail is new connections to mail servers."`
	Limit int    `default:"20" help:"How many VMs are listed, 500 at most."`
	Node  string `placeholder:"ID" help:"Only VMs on this node."`

	Capture flowFlags `embed:""`
	daysFlags
}

// Validate refuses flags that do not go together. kong calls it.
func (c *trafficCmd) Validate() error {
	if c.Capture.given() && c.wantsDays() {
		return errors.New("--flows shows what happens now, and --days the past: give the flags of only one")
	}
	return c.validateFlows()
}

func (c *trafficCmd) Run(ctx context.Context, t console.Terminal) error {
	if c.Capture.given() {
		return c.showFlows(ctx, t)
	}
	if c.wantsDays() {
		return c.showDays(ctx, t, c.VM, c.Node)
	}
	return console.Show(ctx, t, "/v1/traffic", map[string]string{"order": c.Order, "limit": strconv.Itoa(c.Limit), "vm": c.VM, "node": c.Node},
		func(out *Traffic) error {
			var rows [][]string
			for _, b := range out.VMs {
				blocked, mail := "no", ""
				if b.Restriction != nil && b.Restriction.OnlyProtects {
					blocked = "protected"
				} else if b.Blocked {
					blocked = "yes"
				}
				if b.Mail != nil {
					mail = strconv.FormatUint(*b.Mail, 10)
				}
				rows = append(rows, []string{cmp.Or(b.Name, b.VM), b.Node, b.Owner, bits(b.In.Bytes), bits(b.Out.Bytes), packets(b.In.Packets),
					packets(b.Out.Packets), mail, blocked})
			}
			if err := t.PrintTable([]string{"VM", "NODE", "OWNER", "IN", "OUT", "PACKETS IN", "PACKETS OUT", "MAIL/MIN", "BLOCKED"},
				rows); err != nil {
				return err
			}
			if err := c.uplinks(t, out.Uplinks); err != nil {
				return err
			}
			for _, u := range out.Uncounted {
				how := "not counted"
				if u.Part {
					how = "only counted in part"
				}
				t.Note("VM %s on %s is %s: %s\n", u.VM, u.Node, how, u.Why)
			}
			for _, s := range out.Silent {
				t.Note("the VMs of %s are missing: %s\n", s.Node, s.Why)
			}
			return nil
		})
}

func (c *trafficCmd) uplinks(t console.Terminal, all []NodeUplink) error {
	if len(all) == 0 {
		return nil
	}
	if err := t.PrintText("\n"); err != nil {
		return err
	}
	var rows [][]string
	for _, u := range all {
		speed := "unknown"
		if u.Speed > 0 {
			speed = bits(u.Speed)
		}
		rows = append(rows, []string{u.Name, u.Node, bits(u.In.Bytes), bits(u.Out.Bytes), packets(u.In.Packets), packets(u.Out.Packets),
			packets(u.LostIn), packets(u.LostOut), speed})
	}
	return t.PrintTable([]string{"UPLINK", "NODE", "IN", "OUT", "PACKETS IN", "PACKETS OUT", "LOST IN", "LOST OUT", "SPEED"}, rows)
}

// bits formats bytes per second as bits per second.
func bits(bytes float64) string { return scaled(8*bytes, "bit/s") }

func packets(n float64) string { return scaled(n, "/s") }

func scaled(v float64, unit string) string {
	const thousand = 1000
	for _, prefix := range []string{"", "k", "M", "G"} {
		if v < thousand {
			if prefix == "" || v >= 100 {
				return fmt.Sprintf("%.0f %s%s", v, prefix, unit)
			}
			return fmt.Sprintf("%.1f %s%s", v, prefix, unit)
		}
		v /= thousand
	}
	return fmt.Sprintf("%.1f T%s", v, unit)
}
