package spread

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/palisade/palisade/internal/util/console"
)

type commands struct {
	Cores coresCmd `cmd:"" list:"" help:"Show which cores process the packets of NICs."`
}

type coresCmd struct {
	Node string `arg:"" optional:"" help:"Only this node, with the packets of each core."`
}

func (c *coresCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/cores", map[string]string{"node": c.Node}, func(out *Cores) error {
		var interfaces, packets [][]string
		for _, n := range out.Nodes {
			for _, i := range n.Interfaces {
				interfaces = append(interfaces, []string{n.Node, i.Name, strconv.Itoa(i.Queues), i.Mode, cmp.Or(i.Cores, "not spread")})
			}
			for _, p := range n.Packets {
				packets = append(packets, []string{strconv.Itoa(p.Core), fmt.Sprintf("%.0f/s", p.Packets)})
			}
		}
		if c.Node != "" {
			interfaces = append(interfaces, nil) // an empty line before the next table
		}
		if err := t.PrintTable([]string{"NODE", "INTERFACE", "QUEUES", "MODE", "CORES"}, interfaces); err != nil {
			return err
		}
		if c.Node != "" {
			if err := t.PrintTable([]string{"CORE", "PACKETS"}, packets); err != nil {
				return err
			}
		}
		for _, s := range out.Silent {
			t.Note("%s is missing: %s\n", s.Node, s.Why)
		}
		return nil
	})
}
