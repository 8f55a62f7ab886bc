package record

import (
	"context"
	"fmt"
	"strconv"

	"github.com/palisade/palisade/internal/util/console"
)

type commands struct {
	Record showCmd `cmd:"" several:"" list:"" help:"Show whether nodes reach the SQL database, and how much data waits to be written."`
}

type showCmd struct {
	Node string `arg:"" optional:"" help:"Only this node."`
}

func (c *showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/record", map[string]string{"node": c.Node}, func(out *Record) error {
		var rows [][]string
		for _, n := range out.Nodes {
			row := []string{n.Node, n.Database, "writes", strconv.Itoa(n.Waiting), fmt.Sprintf("%.0f s", n.Lag), strconv.FormatUint(n.Lost, 10)}
			switch {
			case n.Database == "":
				row = []string{n.Node, "none", "records nothing", "", "", ""}
			case n.Error != "":
				row[2] = n.Error
			}
			rows = append(rows, row)
		}
		if err := t.PrintTable([]string{"NODE", "DATABASE", "STATE", "WAITING", "LAG", "LOST"}, rows); err != nil {
			return err
		}
		for _, s := range out.Silent {
			t.Note("%s is missing: %s\n", s.Node, s.Why)
		}
		return nil
	})
}
