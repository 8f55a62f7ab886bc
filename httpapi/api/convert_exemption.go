package api

import (
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// ExemptionOf converts an exemption for the API, without the lists of its blocks.
func ExemptionOf(v *fsm.View, e *fsm.Exemption) wire.Exemption {
	c := &e.From
	out := wire.Exemption{
		ID: e.ID, Source: "grant", Subject: WireTarget(e.Subject), EndsAt: e.EndsAt, WhileBlocked: e.WhileBlocked,
		Actor: e.Actor, Note: e.Note, CreatedAt: e.CreatedAt, Revision: e.Revision,
		From: wire.ExemptionCause{
			Reason: c.Reason, Bans: e.AllowsAddress(), Incident: c.Incident, Rate: c.Rate, Ports: Each(c.Ports, wirePort),
			Direction: string(c.Direction), Author: c.Author, Block: c.Block,
		},
	}
	if c.On != (fsm.Target{}) {
		out.From.On = new(WireTarget(c.On))
	}
	if c.Remote.IsValid() {
		out.From.Remote = PrefixText(c.Remote)
	}
	if vm, known := v.VM(e.Subject.VM); known {
		out.VMName = vm.Name
	}
	out.What = causeText(&out.From)
	if e.NewBlocksOnly {
		out.Source, out.What = "do_not_block_until", "new "+out.What
	}
	return out
}

// causeText completes the sentence "It is exempt from".
func causeText(c *wire.ExemptionCause) string {
	var text string
	switch {
	case c.Block != "":
		return "block " + c.Block
	case c.Bans:
		return "bans"
	case c.Incident != "":
		return incidentText(c)
	case len(c.Ports) > 0:
		text = "closed ports " + strings.Join(Each(c.Ports, wire.Port.String), ",") + " " + c.Direction
	case c.On == nil:
		text = "blocks"
	case c.On.AllVMs:
		text = "rate limits on all VMs"
	default:
		text = "blocks on " + c.On.String()
	}
	if c.Reason != "" {
		text += " for " + c.Reason
	}
	if c.Author != "" {
		text += " by " + strings.TrimSuffix(c.Author, ":")
	}
	return text
}

func incidentText(c *wire.ExemptionCause) string {
	text := "responses to " + c.Incident
	if c.Rate > 0 {
		text += " up to " + strconv.FormatUint(c.Rate, 10)
	}
	if c.Remote != "" {
		text += " towards " + c.Remote
	}
	return text
}
