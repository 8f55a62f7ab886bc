package demo

import (
	"context"
	"net/http"
	"net/url"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/internal/util/console"
)

// demoPanelCmd does what the customers' panel of a hoster does.
type demoPanelCmd struct {
	demoState
	Action string `arg:"" enum:"suspend,unsuspend,reinstall" help:"suspend: show the pay page and stop the VM. unsuspend: undo that. reinstall: delete the VM, and make a new one with its name and addresses."`
	VM     string `arg:"" name:"vm" help:"Id or name of the VM."`
}

func (c *demoPanelCmd) Run(ctx context.Context, t console.Terminal) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	guest, err := f.Guest(c.VM)
	if err != nil {
		return err
	}
	switch c.Action {
	case "suspend":
		if err := f.StopGuest(ctx, guest.VM); err != nil {
			return err
		}
		block := map[string]any{"target": map[string]string{"vm": guest.VM}, "kind": "redirect", "reason": "unpaid"}
		if err := f.Call(ctx, guest.Node, http.MethodPost, "/v1/blocks?wait=enforced", block, nil); err != nil {
			return err
		}
		return cli.PrintDone(t, "%s is suspended and stopped\n", guest.Name)
	case "unsuspend":
		if err := f.StartGuest(ctx, guest.VM); err != nil {
			return err
		}
		query := url.Values{"vm": {guest.VM}, "reason": {"unpaid"}, "wait": {"enforced"}}
		if err := f.Call(ctx, guest.Node, http.MethodDelete, "/v1/blocks?"+query.Encode(), nil, nil); err != nil {
			return err
		}
		return cli.PrintDone(t, "%s runs again\n", guest.Name)
	}
	installed, err := f.Reinstall(ctx, guest.VM)
	if err != nil {
		return err
	}
	return cli.PrintDone(t, "%s was %s, and is %s now\n", guest.Name, guest.VM, installed.VM)
}
