package allvms

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Except exceptCmd `cmd:"" several:"target" help:"For a block on all VMs: keep a relay reachable, exempt from a rate limit, or let billing exempt. To open a port for a customer: palisade exemption add."`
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
