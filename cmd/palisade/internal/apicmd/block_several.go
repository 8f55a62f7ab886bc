package apicmd

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// CheckTogether implements cli.JointChecker. Each target gets a request of its own, so only a dry run of all shows the limit of VMs.
func (*BlockAddCmd) CheckTogether(ctx context.Context, g *cli.Globals, commands []any) error {
	var body bytes.Buffer
	for _, command := range commands {
		c := command.(BlockAddCmd)
		req, err := c.request()
		if err != nil {
			return err
		}
		targets := []client.Target{req.Target}
		if parts := rangeParts(req.Target); parts != nil {
			targets = nil
			for _, p := range parts {
				targets = append(targets, client.Target{Prefix: p.String()})
			}
		}
		req.Upstream = false
		for _, req.Target = range targets {
			if err := json.NewEncoder(&body).Encode(req); err != nil {
				return err
			}
		}
	}
	api, err := g.QuietClient()
	if err != nil {
		return err
	}
	results, err := api.BulkBlocks(ctx, body.Bytes(), client.Bulk{DryRun: true})
	for _, r := range results {
		// The refusal of a single block names its field.
		if p := r.Problem; p != nil && p.Code == wire.CodeTooMany && len(p.Errors) == 0 {
			return p
		}
	}
	return err
}
