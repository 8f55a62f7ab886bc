package successor

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Successor successorCmd `cmd:"" help:"VMs that have replaced others, for example after a reinstallation: transfer blocks, owner and settings."`
}

type successorCmd struct {
	Ls      lsCmd      `cmd:"" default:"1" aliases:"list" list:"since" help:"List VMs that have replaced others, with what they lack of the old ones."`
	Accept  acceptCmd  `cmd:"" several:"" help:"Transfer the blocks, the owner and the settings of the old VM to the new one."`
	Decline declineCmd `cmd:"" several:"" help:"Decide that the new VM has nothing to do with the old one."`
	Follow  followCmd  `cmd:"" help:"Set when blocks, owner and settings are transferred without asking."`
}

type lsCmd struct{}

func (*lsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/successors", nil, func(s *Successors) error { return list(t, s) })
}

type replacedVM struct {
	VM string `arg:"" name:"vm" sets:"id" names:"vm" help:"The new or the old VM: its id, or a unique name."`
}

type acceptCmd struct{ replacedVM }

func (c *acceptCmd) Run(ctx context.Context, t console.Terminal) error {
	return decide(ctx, t, c.VM, "accept")
}

type declineCmd struct{ replacedVM }

func (c *declineCmd) Run(ctx context.Context, t console.Terminal) error {
	return decide(ctx, t, c.VM, "decline")
}

type followCmd struct {
	By []string `arg:"" enum:"name,mac,address,never" help:"Only to a VM with the same name, mac or address. Several are possible. never: always ask."`
}

func (c *followCmd) Run(ctx context.Context, t console.Terminal) error {
	body := Follow{[]string{}}
	for _, by := range c.By {
		if by != "never" {
			body.Follow = append(body.Follow, by)
		}
	}
	return send(ctx, t, http.MethodPut, "/v1/successors", body)
}

func decide(ctx context.Context, t console.Terminal, vm, verb string) error {
	return send(ctx, t, http.MethodPost, "/v1/successors/"+url.PathEscape(vm)+"/"+verb, nil)
}

func send(ctx context.Context, t console.Terminal, method, path string, body any) error {
	var s Successors
	if err := t.Send(ctx, method, path, body, &s); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(s)
	}
	return list(t, &s)
}

func list(t console.Terminal, s *Successors) error {
	rows := make([][]string, 0, len(s.Items))
	for _, i := range s.Items {
		if i.reusesID() {
			i.Same = []string{"id"}
		}
		rows = append(rows, []string{
			cmp.Or(i.Name, i.VM), i.VM, i.Gone, strings.Join(i.Blocks, ", "), i.Owner, strings.Join(i.Same, ", "),
			text.Time(i.Since), i.State, strings.Join(i.Settings, ", "),
		})
	}
	head := []string{"NAME", "VM", "REPLACES", "OLD BLOCKS", "OLD OWNER", "SAME", "SINCE", "STATE", "OLD SETTINGS"}
	if err := t.PrintTable(head, rows); err != nil {
		return err
	}
	rule := "after somebody has accepted it"
	if len(s.Follow.Follow) > 0 {
		rule = "without asking if the new VM has the same " + strings.Join(s.Follow.Follow, " or ")
	}
	t.Note("Blocks, owners and settings are transferred %s.\n", rule)
	return nil
}
