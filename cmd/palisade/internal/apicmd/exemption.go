package apicmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// ExemptionCmd has the commands for exemptions.
type ExemptionCmd struct {
	Ls   ExemptionLsCmd   `cmd:"" aliases:"list" several:"" list:"created_at" help:"List who is exempt from what, and until when."`
	Add  ExemptionAddCmd  `cmd:"" several:"" help:"Exempt a VM, an account or an address from present and future blocks for one cause."`
	Edit ExemptionEditCmd `cmd:"" several:"" help:"Change the end or the note of an exemption."`
	Rm   ExemptionRmCmd   `cmd:"" several:"" help:"End an exemption. The blocks that it has paused return now."`
}

// SubjectKind has the flags that say whether SUBJECT is a VM, a prefix or an account.
type SubjectKind struct {
	VM      bool `name:"vm" xor:"sort" help:"SUBJECT is a VM, whatever it looks like."`
	Prefix  bool `xor:"sort" help:"SUBJECT is an address or CIDR, and not the VM that has it."`
	Account bool `xor:"sort" help:"SUBJECT is an account: all VMs that it owns, now and later."`
}

// subject returns what a word names. Customers choose the names of VMs, so one that is also another customer's account is refused.
func (k SubjectKind) subject(ctx context.Context, api *client.Client, word string) (client.Target, error) {
	target := (&Sort{VM: k.VM, Prefix: k.Prefix, Account: k.Account}).target(word)
	if k.VM || target.VM == "" {
		return target, nil
	}
	switch _, err := api.Account(ctx, word); {
	case cli.IsAbsent(err):
		return target, nil
	case err != nil:
		return target, err
	}
	switch vm, err := api.VM(ctx, word); {
	case cli.IsAbsent(err):
		return client.Target{Account: word}, nil
	case err != nil, vm.ID == word, vm.Owner == word:
		return target, err
	default:
		return target, cli.Usagef("%s can mean the VM %s or an account; give --vm or --account", cli.Cell(word), cli.Cell(vm.ID))
	}
}

// ExemptionLsCmd lists exemptions.
type ExemptionLsCmd struct {
	Subject string `arg:"" optional:"" sets:"target,vm,prefix" help:"Only those that apply to this VM, account, address or CIDR."`
	SubjectKind
	Block string `placeholder:"ID" help:"Only those that apply to this block."`
}

// Run implements the command.
func (c *ExemptionLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	subject, err := c.subject(ctx, api, c.Subject)
	if err != nil {
		return err
	}
	head := []string{"ID", "SUBJECT", "FROM", "UNTIL", "BLOCKS", "BY", "NOTE"}
	items := cli.Recent(list.Since, api.Exemptions(ctx, client.ExemptionFilter{Subject: subject, Block: c.Block}))
	return cli.PrintList(t, items, head, func(e wire.Exemption) []string {
		from, end := e.What, cli.OptionalTime(e.EndsAt)
		if list.Interactive { // scripts parse the time
			end += lastDay(e.EndsAt)
		}
		if len(e.StillApplies) > 0 {
			from += ", but not " + list.Some(e.StillApplies, 3)
		}
		if e.WhileBlocked {
			end = "its blocks end"
		}
		return []string{e.ID, subjectText(&e), from, end, list.Some(e.Blocks, 3), e.Actor, e.Note}
	})
}

// ExemptionTerms has the flags for the end and the note of an exemption.
type ExemptionTerms struct {
	For   span       `sets:"duration" xor:"end" placeholder:"DURATION" help:"End this long from now, for example 30m or 3d."`
	Until lastMoment `xor:"end" placeholder:"TIME" help:"End at this time, for example friday 18:00. A day's name alone includes that day."`
	Note  string     `help:"Note for your staff."`
}

func (f *ExemptionTerms) change() wire.ExemptionChange {
	return wire.ExemptionChange{Until: f.Until.Time, Duration: string(f.For), Note: f.Note}
}

// ExemptionAddCmd grants an exemption.
type ExemptionAddCmd struct {
	Subject string `arg:"" sets:"target" help:"VM, account, address or CIDR. Except with --list and --bans, a VM's address stands for that VM."`
	SubjectKind
	Reason    string `xor:"cause" complete:"unpaid abuse attack maintenance legal manual" help:"From blocks with this reason. Needs --for or --until."`
	List      string `xor:"cause" placeholder:"LIST" help:"From blocks on this list."`
	Port      []port `xor:"cause" sets:"ports" placeholder:"PORT" help:"From the closing of this port for all VMs, for example tcp/25. Can be repeated."`
	Direction string `enum:",both,in,out" default:"" placeholder:"DIRECTION" help:"With --port: both, in or out, seen from the VM; out if not given."`
	Incident  string `xor:"cause" placeholder:"KIND" help:"From the responses of policies to this kind of incident, for example spam."`
	Bans      bool   `xor:"cause" help:"Allow an outside address despite bans, and lists with the reason attack."`
	ExemptionTerms
	Waiting
}

// Run implements the command.
func (c *ExemptionAddCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	switch {
	case c.Reason+c.List+c.Incident == "" && len(c.Port) == 0 && !c.Bans:
		return cli.Usagef("say what it is exempt from: --reason, --list, --port, --incident or --bans")
	case c.Reason != "" && c.For == "" && c.Until.IsZero():
		return cli.Usagef("--reason needs an end: give --for or --until")
	}
	subject, err := c.resolveSubject(ctx, api)
	if err != nil {
		return err
	}
	request := wire.ExemptionRequest{
		Subject: subject, Reason: c.Reason, List: c.List, Incident: c.Incident, Bans: c.Bans, Direction: c.Direction, ExemptionChange: c.change(),
	}
	for _, p := range c.Port {
		request.Ports = append(request.Ports, client.Port(p))
	}
	report := exemptionReport{t: t, api: api, write: c.write()}
	w, err := api.AddExemption(ctx, request, report.write)
	return report.finish(ctx, &w, err)
}

// resolveSubject takes an address for its VM where an exemption of the address would not free that VM.
func (c *ExemptionAddCmd) resolveSubject(ctx context.Context, api *client.Client) (client.Target, error) {
	subject, err := c.subject(ctx, api, c.Subject)
	if err != nil || subject.Prefix == "" || c.Prefix || c.Bans || c.List != "" {
		return subject, err
	}
	id, err := resolveVM(ctx, api, c.Subject, false)
	if id != c.Subject {
		subject = client.Target{VM: id}
	}
	return subject, err
}

// ExemptionEditCmd changes an exemption.
type ExemptionEditCmd struct {
	ID string `arg:"" help:"Id of the exemption, for example e17. Or a VM or an account that has one exemption."`
	ExemptionTerms
	Waiting
}

// Run implements the command.
func (c *ExemptionEditCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	if c.change() == (wire.ExemptionChange{}) {
		return cli.Usagef("nothing to change: give --for, --until or --note")
	}
	report := exemptionReport{t: t, api: api, write: c.write()}
	id, err := exemptionID(ctx, api, c.ID)
	if err != nil {
		return err
	}
	w, err := api.PatchExemption(ctx, id, c.change(), report.write)
	return report.finish(ctx, &w, err)
}

// ExemptionRmCmd ends an exemption.
type ExemptionRmCmd struct {
	ID    string `arg:"" help:"Id of the exemption, for example e17. Or a VM or an account that has one exemption."`
	Force bool   `help:"Do it even if a block then cuts off an administrator."`
	Waiting
}

// Run implements the command.
func (c *ExemptionRmCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	report := exemptionReport{t: t, api: api, write: c.write(), ended: true}
	report.write.Force = c.Force
	id, err := exemptionID(ctx, api, c.ID)
	if err != nil {
		return err
	}
	w, err := api.RemoveExemption(ctx, id, report.write)
	if cli.IsNotFound(err) && !blockOrExceptionID.MatchString(id) {
		return fmt.Errorf("%w; nor does a VM or an account of that name have one of its own. See: palisade exemption ls", err)
	}
	return report.finish(ctx, &w, err)
}

// printExemptionsOf adds a line for each exemption to the description of a VM, an account or a block. It adds none if the caller may not
// list exemptions.
func printExemptionsOf(ctx context.Context, t console.Terminal, api *client.Client, f client.ExemptionFilter, label string) error {
	if t.JSON() {
		return nil
	}
	shown := 0
	for e, err := range api.Exemptions(ctx, f) {
		switch {
		case cli.IsAbsent(err):
			return nil
		case err != nil:
			return err
		case shown == mostLines:
			return cli.PrintDone(t, "  %s and more; see palisade exemption ls\n", label)
		case slices.Contains(e.StillApplies, f.Block):
			continue
		}
		shown++
		cli.Printf(t, "  %s %s\n", label, exemptionLine(t, &e))
	}
	return nil
}
