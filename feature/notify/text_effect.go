package notify

import (
	"slices"
	"strconv"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// withBlocks returns a copy of a message whose events have their blocks. What a block does is not stored in the event, because webhooks get
// all stored fields.
func (m *Message) withBlocks(view *fsm.View) *Message {
	out := *m
	out.Events = slices.Clone(m.Events)
	for i := range out.Events {
		e := &out.Events[i]
		e.block, _ = view.Block(e.Block)
		e.protection = e.isAboutProtection(view)
	}
	return &out
}

// isAboutProtection reports whether the event's block, or all that outlast its incident, are gates or filters.
func (e *Occurrence) isAboutProtection(view *fsm.View) bool {
	ids := []string{e.Block}
	if e.Type == incidentOver {
		ids = shared.ActiveBlocksOf(view, e.Incident)
	}
	return len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool {
		b, known := view.Block(id)
		return !known || !b.Protects()
	})
}

// staffEffect says what a block does, in words that complete "shop was". A block that the state no longer has is nil.
func (w words) staffEffect(b *fsm.Block) string {
	if b == nil {
		return w["state unknown"]
	}
	effect, _ := api.EffectOf(b)
	const maxPorts = 6
	out := w.fill(stateKey(b.Shape()), map[string]string{
		"ports": text.FirstFew(api.Each(effect.Ports, wire.Port.String), maxPorts, ", "), "senders": w.staffSenders(b.Senders()),
		"rate": w.staffRate(b.Rate), "direction": w["direction "+string(b.Direction)],
	})
	if b.SparesPrivateTraffic() {
		out += w["state public"]
	}
	return out
}

// stateKey returns the key of the text about a shape.
func stateKey(shape fsm.Shape) string {
	switch shape {
	case fsm.ShapePublicPorts:
		shape = fsm.ShapePorts
	case fsm.ShapePublicLimit:
		shape = fsm.ShapeLimit
	case fsm.ShapeDrop, fsm.ShapeReject, fsm.ShapeRedirect, fsm.ShapeNewOnly, fsm.ShapePorts, fsm.ShapeLimit, fsm.ShapeGate,
		fsm.ShapeKeepOut, fsm.ShapeKeepOutNew, fsm.ShapeKeepOutPorts, fsm.ShapeAllowOnly: // each has its text in every language
	}
	return "state " + string(shape)
}

func (w words) staffSenders(s *fsm.Senders) string {
	const maxSenders = 3
	switch {
	case s == nil:
		return ""
	case s.List != "":
		return w["list"] + " " + s.List
	}
	return text.FirstFew(api.Each(s.Prefixes, api.PrefixText), maxSenders, ", ")
}

func (w words) staffRate(r fsm.Rate) string {
	amount, unit := float64(r.Bits)/1e6, "rate megabits"
	if r.Bits == 0 {
		amount, unit = float64(r.Packets), "rate packets"
	}
	return strconv.FormatFloat(amount, 'f', -1, 64) + " " + w[unit]
}
