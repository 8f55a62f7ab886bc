package allvms

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Except     exceptCmd `cmd:"" several:"target" help:"For a block on all VMs: keep a relay reachable, exempt from a rate limit, or let billing exempt. To open a port for a customer: palisade exemption add."`
	Exceptions listCmd   `cmd:"" several:"" list:"created_at" hidden:"" help:"List the exceptions from blocks on all VMs, and below them those from other blocks."`
	Unexcept   removeCmd `cmd:"" several:"" hidden:"" help:"End an exception."`
}

type exceptCmd struct {
	Block   string  `arg:"" help:"Id of a block on all VMs."`
	Target  string  `arg:"" optional:"" names:"vm" help:"VM id, or a unique name; an account or a remote network with its flag."`
	Account bool    `xor:"sort" help:"TARGET is an account: all VMs that it owns, now and later."`
	Remote  bool    `xor:"sort" help:"TARGET is an address or CIDR that all VMs may reach, such as your relay."`
	Note    string  `help:"Free-text note: why it is exempt."`
	For     string  `sets:"duration" placeholder:"DURATION" help:"End automatically after this time, for example 30d or 1y."`
	Billing *string `xor:"sort" enum:",allow,deny" placeholder:"allow|deny" help:"Instead of TARGET: whether billing may make exceptions."`
}

func (c *exceptCmd) Run(ctx context.Context, t console.Terminal) error {
	if (c.Target == "") == (c.Billing == nil) {
		return errors.New("give either a target, as in: palisade block except b7 192.0.2.25 --remote, or --billing")
	}
	if c.Billing != nil {
		now := shared.BlockBilling{Allowed: *c.Billing == "allow"}
		err := t.Put(ctx, "/v1/blocks/"+url.PathEscape(c.Block)+"/billing", now, nil)
		may := map[bool]string{true: "may", false: "may not"}[now.Allowed]
		return report(t, err, now, fmt.Sprintf("billing %s make exceptions from %s", may, c.Block))
	}
	request := exceptionRequest{Block: c.Block, Note: c.Note, Duration: c.For}
	switch {
	case c.Account:
		request.Account = c.Target
	case c.Remote:
		request.Remote = c.Target
	default:
		request.VM = c.Target
	}
	var e fsm.Exception
	err := t.Send(ctx, http.MethodPost, path, request, &e)
	line := fmt.Sprintf("%s  %s is exempt from %s", e.ID, whom(&e), e.Block)
	if !e.EndsAt.IsZero() {
		line += " until " + text.Time(e.EndsAt)
	}
	return report(t, err, e, line)
}

// report returns err if the request has failed. Otherwise it prints document as JSON, or line as text.
func report(t console.Terminal, err error, document any, line string) error {
	switch {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(document)
	}
	return t.PrintText(line + "\n")
}

type listCmd struct {
	Block string `arg:"" optional:"" names:"exempt" help:"Only those from this block."`
}

func (c *listCmd) Run(ctx context.Context, t console.Terminal) error {
	all, err := exceptionsOf(ctx, t, c.Block)
	if err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(all)
	}
	var rows [][]string
	for _, e := range all.Items {
		until := ""
		if !e.EndsAt.IsZero() {
			until = text.Time(e.EndsAt)
		}
		rows = append(rows, []string{e.ID, whom(&e), e.Actor, until, e.Note, e.Block})
	}
	for _, block := range all.ForSale {
		t.Note("billing may make exceptions from %s\n", block)
	}
	if err := t.PrintTable([]string{"ID", "FOR", "BY", "UNTIL", "NOTE", "BLOCK"}, rows); err != nil {
		return err
	}
	return printOtherExemptions(ctx, t, c.Block, all.Items)
}

// isID reports whether an argument with the tag names:"exempt" is an id. Otherwise each line has a kind and a name: "VM vm-1".
func isID(argument string) bool { return !strings.Contains(argument, " ") }

// exceptionsOf returns the exceptions that such an argument selects, or all if it is empty.
func exceptionsOf(ctx context.Context, t console.Terminal, argument string) (all exceptionList, err error) {
	query := url.Values{}
	if argument != "" && isID(argument) {
		query.Set("block", argument)
	}
	err = t.Get(ctx, path, query, &all)
	if !isID(argument) {
		meanings := strings.Split(argument, "\n")
		all.Items = slices.DeleteFunc(all.Items, func(e fsm.Exception) bool {
			return !slices.Contains(meanings, whom(&e)) && !slices.Contains(meanings, "VM "+e.VM)
		})
	}
	return all, err
}

type removeCmd struct {
	ID string `arg:"" names:"exempt" help:"Id of the exception, as palisade block exceptions shows it."`
}

func (c *removeCmd) Run(ctx context.Context, t console.Terminal) error {
	if !isID(c.ID) {
		all, err := exceptionsOf(ctx, t, c.ID)
		if err != nil {
			return err
		}
		if len(all.Items) != 1 {
			return fmt.Errorf("%s has %d exceptions of its own; give an id from: palisade block exceptions",
				strings.ReplaceAll(c.ID, "\n", " or "), len(all.Items))
		}
		c.ID = all.Items[0].ID
	}
	var e fsm.Exception
	err := t.Send(ctx, http.MethodDelete, path+"/"+url.PathEscape(c.ID), nil, &e)
	return report(t, err, e, fmt.Sprintf("%s  the exception of %s from %s has ended", e.ID, whom(&e), e.Block))
}
