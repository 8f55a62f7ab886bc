package apicmd

import (
	"context"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// confirm asks before a request changes or confirms the owner of a VM. If the user says whether the customer is the same, it sets that in
// the request.
func (c *VMSetCmd) confirm(ctx context.Context, g *cli.Globals, api *client.Client, v *client.VM, body *client.VMRequest) error {
	switch {
	case c.SameCustomer, c.NewCustomer:
		return confirmEffects(ctx, g, api, v.ID, body)
	case body.Owner != v.Owner:
		return confirmOwner(ctx, g, api, v.ID, body)
	case c.Owner != nil && len(v.KeptBlocks) > 0:
		body.NewCustomer = true
		return confirmOwner(ctx, g, api, v.ID, body)
	}
	return nil
}

// confirmOwner says what the request would end, and asks whether the customer is another one.
func confirmOwner(ctx context.Context, g *cli.Globals, api *client.Client, id string, body *client.VMRequest) error {
	would, err := previewOwner(ctx, api, id, body)
	if err != nil || would.Warning == "" {
		return err
	}
	noteEffects(g, would)
	if !body.NewCustomer {
		g.Note("Abuse cases and private connections of apps belong to the account, and end in any case.\n")
	}
	if body.Owner == "" {
		return g.AskYesNo(ctx, "Leave it without an owner?")
	}
	answer, err := g.Prompt(ctx, "Is it [a]nother customer, or the [s]ame one, who keeps the VM's exemptions and settings? [a/s/Cancel]")
	switch {
	case err != nil, answer == "a", answer == "another":
		return err
	case answer == "s", answer == "same":
		body.SameCustomer, body.NewCustomer = true, false
		return confirmEffects(ctx, g, api, id, body)
	}
	return cli.ErrNotConfirmed
}

// confirmEffects asks about a request that says who the customer is. For the same one, it asks only if the VM would lose a filter.
func confirmEffects(ctx context.Context, g *cli.Globals, api *client.Client, id string, body *client.VMRequest) error {
	would, err := previewOwner(ctx, api, id, body)
	matters := func(e wire.OwnerEffect) bool { return body.NewCustomer || e.Kind == "filter" }
	if err != nil || !slices.ContainsFunc(would.OwnerEffects, matters) {
		return err
	}
	noteEffects(g, would)
	return g.AskYesNo(ctx, "Continue?")
}

// previewOwner returns the VM as a request would leave it. That is empty if the request would be refused, which the write then reports.
func previewOwner(ctx context.Context, api *client.Client, id string, body *client.VMRequest) (*client.VM, error) {
	try := client.Write{Preview: new(client.Preview), Force: true}
	if _, err := api.PutVM(ctx, id, *body, try); err != nil || try.Preview.Would.VM == nil {
		return &client.VM{}, err
	}
	return try.Preview.Would.VM, nil
}

func noteEffects(g *cli.Globals, would *client.VM) {
	g.Note("%s\n", strings.ReplaceAll(cli.Cell(would.Warning), "; ", "\n  "))
}
