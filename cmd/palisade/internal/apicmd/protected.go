package apicmd

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// ProtectedCmd has the commands for protected prefixes and VMs, which can never be blocked.
type ProtectedCmd struct {
	Ls  ProtectedLsCmd  `cmd:"" aliases:"list" list:"" help:"List protected prefixes and VMs, which can never be blocked."`
	Add ProtectedAddCmd `cmd:"" several:"" help:"Protect a prefix or a VM against blocks. A wider block that exists already leaves it out."`
	Rm  ProtectedRmCmd  `cmd:"" aliases:"remove" several:"" help:"End the protection of a prefix or a VM."`
}

// ProtectedLsCmd lists protected prefixes and VMs.
type ProtectedLsCmd struct {
	All bool `help:"Also show prefixes that are protected because they are reserved, or belong to nodes, each with the reason."`
}

// Run implements the command.
func (c *ProtectedLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	if c.All && !t.JSON() {
		return printAllProtected(t, api.Guards(ctx, true))
	}
	guards := api.Guards(ctx, c.All)
	if !t.JSON() {
		guards = withGateways(guards, api.Guards(ctx, true))
	}
	return cli.PrintList(t, guards, []string{"GUARDED", "BY", "NOTE"}, func(w client.Guard) []string {
		return []string{protectedText(&w), w.Actor, w.Note}
	})
}

// withGateways appends the nodes' gateways in all to what operators have protected. An admin may not expect them, because any route
// adds one.
func withGateways(added, all iter.Seq2[client.Guard, error]) iter.Seq2[client.Guard, error] {
	return func(yield func(client.Guard, error) bool) {
		for w, err := range added {
			if !yield(w, err) {
				return
			}
		}
		var gateways protectionReasons
		for w, err := range all {
			if err != nil {
				yield(w, err)
				return
			}
			if strings.HasPrefix(w.Why, "gateway of node ") {
				gateways.add(w.Prefix, w.Why)
			}
		}
		more := true
		gateways.each(func(prefix, why string) {
			more = more && yield(client.Guard{Prefix: prefix, Actor: "route", Note: why}, nil)
		})
	}
}

func printAllProtected(t console.Terminal, guards iter.Seq2[client.Guard, error]) error {
	var reasons protectionReasons
	for w, err := range guards {
		if err != nil {
			return err
		}
		reasons.add(protectedText(&w), w.Why)
	}
	table := cli.NewTable(t, "GUARDED", "WHY")
	reasons.each(func(target, why string) { table.Row(target, why) })
	return table.Flush()
}

func protectedText(w *client.Guard) string {
	if w.VM != "" {
		return "VM " + w.VM
	}
	return w.Prefix
}

// protectionReasons collects the reasons why each prefix and VM is protected, because several nodes can protect the same prefix.
type protectionReasons struct {
	order []string
	by    map[string][]string
}

func (r *protectionReasons) add(target, why string) {
	if r.by == nil {
		r.by = map[string][]string{}
	}
	if _, known := r.by[target]; !known {
		r.order = append(r.order, target)
	}
	if !slices.Contains(r.by[target], why) {
		r.by[target] = append(r.by[target], why)
	}
}

// each calls f once for each protected prefix and VM, in the order in which they were added.
func (r *protectionReasons) each(f func(target, why string)) {
	for _, target := range r.order {
		f(target, cli.Cell(strings.TrimRight(cli.Some(r.by[target], 2), ": "))) // a reason ends with a colon if its note is empty
	}
}

// ProtectedAddCmd protects a prefix or a VM.
type ProtectedAddCmd struct {
	Target string `arg:"" sets:"vm,prefix" help:"Address, CIDR, range, VM id, or a unique name."`
	VM     bool   `name:"vm" help:"TARGET is a VM, whatever it looks like."`
	Note   string `clear:"" help:"Free-text note: why it is protected."`
	Writing
}

// Run implements the command.
func (c *ProtectedAddCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	return eachPart((&Sort{VM: c.VM}).target(c.Target), c.Writing, func(target client.Target, flags Writing) error {
		return addProtected(ctx, t, api, client.GuardRequest{Prefix: target.Prefix, VM: target.VM, Note: c.Note}, flags.write())
	})
}

func addProtected(ctx context.Context, t console.Terminal, api *client.Client, req client.GuardRequest, write client.Write) error {
	w, err := api.AddGuard(ctx, req, write)
	return printOutcome(t, write, err, func() error {
		switch {
		case t.JSON():
			return t.PrintJSON(w)
		case w.Removed:
			cli.Printf(t, "%s is NOT protected: the protection that the first request with this key added was removed since; use a new --key\n",
				cli.Cell(protectedText(&w)))
		default:
			cli.Printf(t, "%s is protected\n", cli.Cell(protectedText(&w)))
		}
		return nil
	})
}

// ProtectedRmCmd ends the protection of a prefix or a VM.
type ProtectedRmCmd struct {
	Target string `arg:"" sets:"vm,prefix" help:"Address, CIDR, range or VM, as protected ls shows it."`
	VM     bool   `name:"vm" help:"TARGET is a VM, whatever it looks like."`
	Force  bool   `help:"Do it even if a block then cuts off an address from which the fleet is administered."`
	Writing
}

// Run implements the command.
func (c *ProtectedRmCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	return eachPart((&Sort{VM: c.VM}).target(c.Target), c.Writing, func(target client.Target, flags Writing) error {
		name, remove := target.Prefix, api.RemoveGuard
		if target.VM != "" {
			name, remove = target.VM, api.RemoveVMGuard
		}
		write := flags.write()
		write.Force = c.Force
		err := remove(ctx, name, write)
		return printOutcome(t, write, err, func() error { return cli.PrintDone(t, "%s is no longer protected\n", cli.Cell(name)) })
	})
}
