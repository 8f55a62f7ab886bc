package move

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/move/internal/bridgeport"
	"github.com/palisade/palisade/fsm"
)

// The home of a card outlasts its link. These kinds of objects have what the fleet knows beyond links. Their id is that of the VM.
const (
	objectHome  = "home"       // a homeNote
	objectOffer = "home_offer" // a list of offers
)

// homeNote says which cards of a VM are to get a link, and which links have ended.
type homeNote struct {
	// Kept are the homes of cards that have no link now. The node on which the VM runs next makes one, unless it is in that segment.
	Kept []Link `json:"kept,omitempty"`
	// Ended are the links that an admin has ended.
	Ended []ending `json:"ended,omitempty"`
	// Settled is the last stay of the VM for which it was decided which cards get links. During that stay, deleted links to other nodes do
	// not become kept homes.
	Settled stay `json:"settled,omitzero"`
}

// ending ends a link for one card.
type ending struct {
	Link uint32  `json:"link"`
	MAC  fsm.MAC `json:"mac"`
	// Place is where the card goes if it is still in the link's bridge, and Settings are those of its port there.
	Place    string              `json:"place,omitempty"`
	Settings bridgeport.Settings `json:"settings,omitzero"`
}

// stay is the time that a VM spends on one node.
type stay struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since,omitzero"` // when the migration to the node began
}

func stayOf(vm *fsm.VM) stay {
	s := stay{Node: vm.Node}
	if vm.Migration != nil {
		s.Since = vm.Migration.StartedAt
	}
	return s
}

func (s stay) is(other stay) bool { return s.Node == other.Node && s.Since.Equal(other.Since) }

// offer describes cards that have left a segment and got no link.
type offer struct {
	objection
	MACs  []fsm.MAC `json:"macs"`
	Home  string    `json:"home,omitempty"` // the node that a link would lead to; "" if there can be none
	Place string    `json:"place,omitempty"`
}

// offers are the offers of one stay.
type offers struct {
	Node  string  `json:"node"`
	Items []offer `json:"items"`
}

// noteOf returns the note about a VM, and the revision of its object. Both are zero if there is none.
func noteOf(view *fsm.View, vm string) (note homeNote, revision uint64) {
	if o, found := view.Object(objectHome, vm); found {
		note, _ = feature.ReadObject[homeNote](o)
		revision = o.Revision
	}
	return note, revision
}

// offersOf returns the offers for a VM on its present node.
func offersOf(view *fsm.View, vm *fsm.VM) []offer {
	if stored, found := feature.GetObject[offers](view, objectOffer, vm.ID); found && stored.Node == vm.Node {
		return stored.Items
	}
	return nil
}

// ending returns the ending of a link for a card, nil if the link has not ended.
func (n *homeNote) ending(link uint32, mac fsm.MAC) *ending {
	if i := slices.IndexFunc(n.Ended, func(e ending) bool { return e.Link == link && e.MAC == mac }); i >= 0 {
		return &n.Ended[i]
	}
	return nil
}

// forget removes cards from the kept homes.
func (n *homeNote) forget(macs ...fsm.MAC) {
	var kept []Link
	for _, l := range n.Kept {
		if l.MACs = withoutMACs(l.MACs, macs); len(l.MACs) > 0 {
			kept = append(kept, l)
		}
	}
	n.Kept = kept
}

// keep adds the home of a link. It replaces other homes of the same cards.
func (n *homeNote) keep(l Link) {
	n.forget(l.MACs...)
	l.Second, l.Replaces = nil, ""
	n.Kept = append(n.Kept, l)
}

// end ends the home of a card, with all of its links. place is as in ending; "" stands for where the hypervisor has put the card.
func (n *homeNote) end(vm *fsm.VM, all []storedLink, mac fsm.MAC, place string) {
	n.forget(mac)
	n.Settled = stayOf(vm)
	for _, l := range all {
		if l.VM == vm.ID && slices.Contains(l.MACs, mac) && n.ending(l.number, mac) == nil {
			n.Ended = append(n.Ended, ending{Link: l.number, MAC: mac, Place: cmp.Or(place, l.Plugged, l.Home.Bridge), Settings: l.Settings})
		}
	}
}

func withoutMACs(all, removed []fsm.MAC) []fsm.MAC {
	return slices.DeleteFunc(slices.Clone(all), func(mac fsm.MAC) bool { return slices.Contains(removed, mac) })
}

// inForce returns the links without the cards for which they have ended, and without those that have no card left.
func inForce(view *fsm.View, all []storedLink) (links []storedLink) {
	for _, l := range all {
		if l.MACs = cardsInForce(view, &l); len(l.MACs) > 0 {
			links = append(links, l)
		}
	}
	return links
}

func cardsInForce(view *fsm.View, l *storedLink) []fsm.MAC {
	note, _ := noteOf(view, l.VM)
	return slices.DeleteFunc(slices.Clone(l.MACs), func(mac fsm.MAC) bool { return note.ending(l.number, mac) != nil })
}

// commit changes the state in the name of this node, and waits until this node has the change. Otherwise it would do the same again.
func (m *mover) commit(ctx context.Context, ops ...fsm.Op) error {
	wait := m.node.Waiter(anyChange)
	res, err := m.node.Commit(ctx, "node:"+m.node.ID, ops...)
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for err == nil && m.node.View().Index() < res.Index && ctx.Err() == nil {
		wait(ctx, 0)
	}
	return err
}

func anyChange(*fsm.Event) bool { return true }
