package apicmd

import (
	"context"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/overview"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/wan"
)

// overviewTimeout limits how long "palisade status" waits for one feature's document.
const overviewTimeout = wan.CallTimeout + time.Second

// fullStatus is the output of "palisade status". A feature's document is nil if the node could not provide it.
type fullStatus struct {
	client.Status
	Backups   *overview.BackupStatus `json:"backups,omitempty"`
	Checklist *overview.Checklist    `json:"checklist,omitempty"`
}

// showStatus prints a status with the features' documents, or returns err.
func showStatus(ctx context.Context, g *cli.Globals, s client.Status, err error) error {
	if err != nil {
		return err
	}
	api, err := g.QuietClient() // the first request has printed any note about a stale state
	if err != nil {
		return err
	}
	full := fullStatus{Status: s}
	if s.StateHash != "" { // other callers, such as billing systems, would be refused
		full.Backups = optionalDocument[overview.BackupStatus](ctx, api, overview.BackupsPath)
		full.Checklist = optionalDocument[overview.Checklist](ctx, api, overview.ChecklistPath)
	}
	return cli.Show(g, full, nil, func(s *fullStatus) error { return printStatus(g, s) })
}

// optionalDocument returns nil after any error, because "palisade status" must also work with a failed feature.
func optionalDocument[T any](ctx context.Context, api *client.Client, path string) *T {
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	var document T
	if api.Get(ctx, path, nil, &document) != nil {
		return nil
	}
	return &document
}

func printOverview(t console.Terminal, s *fullStatus) {
	if s.Backups != nil {
		cli.Printf(t, "backups   %s\n", cli.Cell(s.Backups.Text(cli.LocalTime)))
	}
	if s.Checklist == nil {
		return
	}
	label := "advice"
	for _, a := range s.Checklist.Advice {
		cli.Printf(t, "%-9s %s: %s\n", label, cli.Cell(a.Text), cli.Cell(a.Command))
		label = ""
	}
	kindName := func(kind string) string { return language.IncidentNameOn(t, kind, kind) }
	cli.Printf(t, "incidents %s\n", cli.Cell(s.Checklist.IncidentsText(kindName)))
}
