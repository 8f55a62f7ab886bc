package customermail

import (
	"fmt"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
)

// effect is what a block does to packets, as notices store it. A blackhole at upstream routers is a drop with PublicOnly, which no block
// can be, so the methods of fsm.Terms ignore that field for it.
type effect struct {
	Kind       fsm.Kind        `json:"kind"`
	Direction  fsm.Direction   `json:"direction"`
	Rate       fsm.Rate        `json:"rate,omitzero"`
	Ports      []fsm.PortRange `json:"ports,omitempty"`
	PublicOnly bool            `json:"public_only,omitempty"`
	NewOnly    bool            `json:"new_only,omitempty"`
}

func effectOf(b *fsm.Block) effect {
	return effect{Kind: b.Kind, Direction: b.Direction, Rate: b.Rate, Ports: b.Ports, PublicOnly: b.PublicOnly, NewOnly: b.NewOnly}
}

func (e effect) block() *fsm.Block {
	return &fsm.Block{Terms: fsm.Terms{Kind: e.Kind, Direction: e.Direction, Rate: e.Rate, Ports: e.Ports, PublicOnly: e.PublicOnly,
		NewOnly: e.NewOnly}}
}

// String is part of the ids of stored notices. If its result for an effect changed, customers would be mailed again after an upgrade.
func (e effect) String() string {
	text := fmt.Sprintf("{%v %v %v %v %v}", e.Kind, e.Direction, e.Rate, e.Ports, e.PublicOnly)
	if e.NewOnly {
		text += " new only"
	}
	return text
}

func (e effect) covers(other effect) bool {
	if e.PublicOnly && !other.PublicOnly {
		return false
	}
	return e.block().Covers(&other.block().Terms)
}

func (e effect) describe(t customers.Texts) string {
	b := e.block()
	if e.PublicOnly && !b.SparesPrivateTraffic() {
		return customers.Effect(t, b) + " " + t.Text("effect_public")
	}
	return customers.Effect(t, b)
}
