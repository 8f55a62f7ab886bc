package homeapi

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/palisade/palisade/internal/util/console"
)

// Command is `palisade vm home`.
type Command struct {
	VM     string `arg:"" name:"vm" sets:"id" names:"vm" help:"Its id, or a unique name."`
	Node   string `arg:"" name:"node" optional:"" sets:"node" help:"Id of a node in the segment that the VM belongs to."`
	Here   bool   `sets:"here" help:"The VM belongs to the network of its own node: end its tunnels."`
	Bridge string `sets:"bridge" placeholder:"BRIDGE[/VLAN]" help:"Bridge of that node. Default: the one where the VM was."`
	MAC    string `name:"mac" sets:"mac" help:"The interface of the VM, if it has several."`
}

// Run implements kong's command.
func (c *Command) Run(ctx context.Context, t console.Terminal) error {
	if c.Here == (c.Node != "") {
		return errors.New("give either a node, to make a tunnel to its segment, or --here, to end the VM's tunnels")
	}
	var got VMLinks
	if err := t.Put(ctx, "/v1/vms/"+url.PathEscape(c.VM)+"/home", homeRequest{c.Node, c.Here, c.Bridge, c.MAC}, &got); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(got)
	}
	var text strings.Builder
	for _, l := range got.Links {
		fmt.Fprintf(&text, "%s has a tunnel to %s of %s\n", c.VM, l.Bridge, l.Home)
	}
	for _, k := range got.Kept {
		fmt.Fprintf(&text, "%s gets a tunnel to %s of %s when it runs outside that segment\n", c.VM, k.Bridge, k.Home)
	}
	switch {
	case text.Len() > 0:
		return t.PrintText(text.String())
	case c.Here:
		return t.PrintText(c.VM + " has no tunnel: it is in the network of its own node\n")
	}
	return t.PrintText(fmt.Sprintf("%s needs no tunnel: its node is in the segment of %s\n", c.VM, c.Node))
}
