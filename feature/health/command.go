package health

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Health showCmd `cmd:"" list:"" help:"Show the load, memory, disks and services of all nodes, or of one with its cores."`
}

type showCmd struct {
	Node string `arg:"" optional:"" help:"Only this node, with each of its cores."`
}

func (c *showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/health", map[string]string{"node": c.Node}, func(out *Health) error {
		if err := show(t, out, c.Node != ""); err != nil {
			return err
		}
		for _, n := range out.Nodes {
			for _, u := range n.Unknown {
				t.Note("%s can't measure %s: %s\n", n.Node, u.What, u.Why)
			}
		}
		for _, s := range out.Silent {
			t.Note("%s is missing: %s\n", s.Node, s.Why)
		}
		return nil
	})
}

func show(t console.Terminal, h *Health, one bool) error {
	if !one {
		var rows [][]string
		for i := range h.Nodes {
			rows = append(rows, row(&h.Nodes[i]))
		}
		return t.PrintTable([]string{"NODE", "CPU", "BUSIEST CORE", "WAIT FOR CPU", "MEMORY LEFT", "DISK LEFT", "DISK LATENCY", "PACKETS LOST",
			"CONNTRACK", "SERVICES DOWN"}, rows)
	}
	for i := range h.Nodes {
		n := &h.Nodes[i]
		if err := t.PrintTable([]string{"FIGURE", "VALUE"}, append(details(n), nil)); err != nil {
			return err
		}
		if n.CPU == nil {
			continue
		}
		rows := make([][]string, 0, len(n.CPU.Cores))
		for _, c := range n.CPU.Cores {
			rows = append(rows, []string{strconv.Itoa(c.Core), percent(float64(c.Busy)), percent(float64(c.SoftIRQ)), percent(float64(c.Steal)),
				optional(c.Packets, "%.0f/s")})
		}
		if err := t.PrintTable([]string{"CORE", "BUSY", "SOFTIRQ", "STEAL", "PACKETS"}, rows); err != nil {
			return err
		}
	}
	return nil
}

const unknown = "unknown"

// row summarizes a node by its worst values.
func row(n *NodeHealth) []string {
	cpu, busiest, lost, conntrack := unknown, unknown, unknown, unknown
	if n.CPU != nil {
		cpu, busiest = percent(float64(n.CPU.Busy)), percent(float64(n.CPU.Busy+n.CPU.Imbalance))
	}
	if n.Backlog != nil {
		sum := n.Backlog.Dropped
		for _, c := range n.NICs {
			sum += c.Dropped + c.Errors
		}
		lost = fmt.Sprintf("%.0f/s", sum)
	}
	if n.Conntrack != nil {
		conntrack = percent(share(n.Conntrack.Entries, n.Conntrack.Max))
	}
	worst := func(of func(*Figures) (float64, string), format string) string {
		if v, text := of(&n.Figures); text != "" {
			return fmt.Sprintf(format, v)
		}
		return unknown
	}
	services := "none"
	if _, text := serviceDown(&n.Figures); text != "" {
		services = text
	} else if slices.ContainsFunc(n.Unknown, func(u Unknown) bool { return u.What == whatServices }) {
		services = unknown
	}
	return []string{
		n.Node, cpu, busiest, worst(cpuPressure, "%.0f %%"), worst(memoryLow, "%.0f %%"), worst(diskFull, "%.0f %%"), worst(diskSlow, "%.1f ms"),
		lost, conntrack, services,
	}
}

// details lists everything but the cores.
func details(n *NodeHealth) (rows [][]string) {
	add := func(name, format string, args ...any) {
		rows = append(rows, []string{name, fmt.Sprintf(format, args...)})
	}
	if c := n.CPU; c != nil {
		add("cpu", "%s busy, %s for packets, %s stolen; the busiest core is %.0f points above the average", percent(float64(c.Busy)),
			percent(float64(c.SoftIRQ)), percent(float64(c.Steal)), c.Imbalance)
	}
	if m := n.Memory; m != nil {
		add("memory", "%s available of %s; %s are for huge pages", size(m.Available), size(m.Total), size(m.HugePages))
		add("swap", "%s used of %s", size(m.SwapTotal-min(m.SwapFree, m.SwapTotal)), size(m.SwapTotal))
	}
	for _, p := range []struct {
		name  string
		stall *Stall
	}{{"cpu", n.Pressure.CPU}, {"memory", n.Pressure.Memory}, {"disks", n.Pressure.IO}} {
		if p.stall != nil {
			add("wait for "+p.name, "some tasks %.1f %% of the time, all tasks %s", p.stall.Some, optional(p.stall.Full, "%.1f %%"))
		}
	}
	for _, d := range n.Disks {
		space := "space unknown"
		if d.Space != nil {
			space = fmt.Sprintf("%s free of %s (%s left)", size(d.Space.Free), size(d.Space.Total), percent(d.Space.Left))
		}
		add("disk "+d.Path, "%s, a request takes %s", space, optional(d.Latency, "%.1f ms"))
	}
	if b := n.Backlog; b != nil {
		add("packets", "%.0f/s taken by the cores, %.0f/s dropped, %d waiting", b.Packets, b.Dropped, b.Waiting)
	}
	for _, c := range n.NICs {
		add("NIC "+c.Name, "%.0f packets/s, %.0f/s dropped, %.0f/s with errors", c.Packets, c.Dropped, c.Errors)
	}
	if c := n.Conntrack; c != nil {
		add("conntrack", "%d entries of %d (%s)", c.Entries, c.Max, percent(share(c.Entries, c.Max)))
	}
	for _, s := range n.Services {
		add("service "+s.Name, "%s", s.State)
	}
	return rows
}

func percent(v float64) string { return fmt.Sprintf("%.0f %%", v) }

func optional(v *float64, format string) string {
	if v == nil {
		return unknown
	}
	return fmt.Sprintf(format, *v)
}

// size formats bytes with three digits at most, as in "12.3 GiB".
func size(bytes uint64) string { return text.Size(bytes, text.Binary) }
