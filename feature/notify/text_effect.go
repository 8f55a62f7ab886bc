package notify

import (
	"slices"
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// withBlocks returns a copy of a message whose events have their blocks. What a block does is not stored in the event, because webhooks get
// all stored fields.
func (m *Message) withBlocks(view *fsm.View) *Message {
	out := *m
	out.Events = slices.Clone(m.Events)
	for i := range out.Events {
		out.Events[i].block, _ = view.Block(out.Events[i].Block)
	}
	return &out
}

// staffEffect says what a block does, in words that complete "shop was". A block that the state no longer has is nil.
func (w words) staffEffect(b *fsm.Block) string {
	if b == nil {
		return w["state unknown"]
	}
	if b.NewOnly && !b.IsFilter() {
		return w["state new only"]
	}
	effect, _ := api.EffectOf(b)
	var ports []string
	for _, p := range effect.Ports {
		ports = append(ports, p.String())
	}
	const maxPorts = 6
	values := map[string]string{
		"ports": text.FirstFew(ports, maxPorts, ", "), "rate": w.staffRate(b.Rate), "direction": w["direction "+string(b.Direction)],
	}
	if b.IsFilter() {
		return w.filterEffect(&effect, values)
	}
	out := w.fill("state "+string(b.Kind), values)
	if b.PublicOnly {
		out += w["state public"]
	}
	return out
}

func (w words) filterEffect(e *wire.Effect, values map[string]string) string {
	key, peers := "state from", e.From
	switch {
	case e.ExceptFrom != nil:
		key, peers = "state except", e.ExceptFrom
	case len(e.Ports) > 0:
		key = "state from ports"
	case e.NewOnly:
		key = "state from new"
	}
	values["peers"] = w["list"] + " " + peers.List
	if peers.List == "" {
		const maxSenders = 3
		values["peers"] = text.FirstFew(peers.Prefixes, maxSenders, ", ")
	}
	return w.fill(key, values)
}

func (w words) staffRate(r fsm.Rate) string {
	amount, unit := float64(r.Bits)/1e6, "rate megabits"
	if r.Bits == 0 {
		amount, unit = float64(r.Packets), "rate packets"
	}
	return strconv.FormatFloat(amount, 'f', -1, 64) + " " + w[unit]
}
