package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/bridgeport"
)

// HomeNote says which NICs of a VM are to get a link, and which links have ended.
type HomeNote struct {
	// Kept are the homes of NICs that have no link now. The node on which the VM runs next makes one, unless it is in that segment.
	Kept []Link `json:"kept,omitempty"`
	// Ended are the links that an admin has ended.
	Ended []Ending `json:"ended,omitempty"`
	// Settled is the last stay of the VM for which it was decided which NICs get links. During that stay, deleted links to other nodes do
	// not become kept homes.
	Settled Stay `json:"settled,omitzero"`
	// Evacuation is an admin's consent that the VM leaves a node whose agent does not answer, although its NICs may lose their network.
	Evacuation Evacuation `json:"evacuation,omitzero"`
}

// EvacuationTime is how long an Evacuation is valid.
const EvacuationTime = time.Hour

// Evacuation lets a VM leave a node without new links. It is not bound to a Stay, because each attempt to migrate begins a new one.
type Evacuation struct {
	From  string    `json:"from"`
	Until time.Time `json:"until"`
	MACs  []fsm.MAC `json:"macs,omitempty"` // the NICs that it is for; empty for all
}

// Covers reports whether a NIC may leave a node without a new link now.
func (e Evacuation) Covers(from string, mac fsm.MAC, now time.Time) bool {
	return e.isValid(from, now) && (len(e.MACs) == 0 || slices.Contains(e.MACs, mac))
}

func (e Evacuation) isValid(from string, now time.Time) bool {
	return e.From == from && now.Before(e.Until)
}

// Evacuate records a consent for some NICs, or for all if none is given. NICs that a valid consent names stay covered.
func (n *HomeNote) Evacuate(from string, now time.Time, macs ...fsm.MAC) {
	if len(macs) > 0 && n.Evacuation.isValid(from, now) {
		macs = append(WithoutMACs(n.Evacuation.MACs, macs), macs...)
	}
	n.Evacuation = Evacuation{From: from, Until: now.Add(EvacuationTime), MACs: macs}
}

// Ending ends a link for one NIC.
type Ending struct {
	Link uint32  `json:"link"`
	MAC  fsm.MAC `json:"mac"`
	// Place is where the NIC goes if it is still in the link's bridge, and Settings are those of its port there.
	Place    string              `json:"place,omitempty"`
	Settings bridgeport.Settings `json:"settings,omitzero"`
}

// Stay is the time that a VM spends on one node.
type Stay struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since,omitzero"` // when the migration to the node began
}

// StayOf returns the present stay of a VM.
func StayOf(vm *fsm.VM) Stay {
	s := Stay{Node: vm.Node}
	if vm.Migration != nil {
		s.Since = vm.Migration.StartedAt
	}
	return s
}

// Is reports whether two stays are the same.
func (s Stay) Is(other Stay) bool { return s.Node == other.Node && s.Since.Equal(other.Since) }

// Offer describes NICs that have left a segment and got no link.
type Offer struct {
	Objection
	MACs  []fsm.MAC `json:"macs"`
	Home  string    `json:"home,omitempty"` // the node that a link would lead to; "" if there can be none
	Place string    `json:"place,omitempty"`
}

// Offers are the offers of one stay.
type Offers struct {
	Node  string  `json:"node"`
	Items []Offer `json:"items"`
}

// NoteOf returns the note about a VM, and its object. Both are zero if there is none.
func NoteOf(view *fsm.View, vm string) (note HomeNote, stored *fsm.Object) {
	stored, _ = NoteKind.Object(view, vm)
	note, _ = NoteKind.Decode(stored)
	return note, stored
}

// OffersOf returns the offers for a VM on its present node.
func OffersOf(view *fsm.View, vm *fsm.VM) []Offer {
	if stored, found := OfferKind.Get(view, vm.ID); found && stored.Node == vm.Node {
		return stored.Items
	}
	return nil
}

// Ending returns the ending of a link for a NIC, nil if the link has not ended.
func (n *HomeNote) Ending(link uint32, mac fsm.MAC) *Ending {
	if i := slices.IndexFunc(n.Ended, func(e Ending) bool { return e.Link == link && e.MAC == mac }); i >= 0 {
		return &n.Ended[i]
	}
	return nil
}

// Forget removes NICs from the kept homes.
func (n *HomeNote) Forget(macs ...fsm.MAC) {
	var kept []Link
	for _, l := range n.Kept {
		if l.MACs = WithoutMACs(l.MACs, macs); len(l.MACs) > 0 {
			kept = append(kept, l)
		}
	}
	n.Kept = kept
}

// Keep adds the home of a link. It replaces other homes of the same NICs.
func (n *HomeNote) Keep(l Link) {
	n.Forget(l.MACs...)
	l.Second, l.Replaces = nil, ""
	n.Kept = append(n.Kept, l)
}

// End ends the home of a NIC, with all of its links. place is as in ending; "" stands for where the hypervisor has put the NIC.
func (n *HomeNote) End(vm *fsm.VM, all []StoredLink, mac fsm.MAC, place string) {
	n.Forget(mac)
	n.Settled = StayOf(vm)
	for _, l := range all {
		if l.VM == vm.ID && slices.Contains(l.MACs, mac) && n.Ending(l.Number, mac) == nil {
			n.Ended = append(n.Ended, Ending{Link: l.Number, MAC: mac, Place: cmp.Or(place, l.Plugged, l.Home.Bridge), Settings: l.Settings})
		}
	}
}

// WithoutMACs returns a copy of all without the addresses in removed.
func WithoutMACs(all, removed []fsm.MAC) []fsm.MAC {
	return slices.DeleteFunc(slices.Clone(all), func(mac fsm.MAC) bool { return slices.Contains(removed, mac) })
}

// InForce returns the links without the NICs for which they have ended, and without those that have no NIC left.
func InForce(view *fsm.View, all []StoredLink) (links []StoredLink) {
	for _, l := range all {
		if l.MACs = NICsInForce(view, &l); len(l.MACs) > 0 {
			links = append(links, l)
		}
	}
	return links
}

// NICsInForce returns the NICs for which a link has not ended.
func NICsInForce(view *fsm.View, l *StoredLink) []fsm.MAC {
	note, _ := NoteOf(view, l.VM)
	return slices.DeleteFunc(slices.Clone(l.MACs), func(mac fsm.MAC) bool { return note.Ending(l.Number, mac) != nil })
}

// Objection is a reason to make no link.
type Objection struct {
	Why string `json:"why"`
	// Doubt is true if the VM may well have lost its network.
	Doubt bool `json:"doubt,omitempty"`
}

// ReplaceOffers returns the change that replaces the offers for some NICs of a VM. It also removes the offers of earlier stays.
func ReplaceOffers(view *fsm.View, vm *fsm.VM, nics []fsm.MAC, made []Offer) []fsm.Op {
	var items []Offer
	for _, o := range OffersOf(view, vm) {
		if o.MACs = WithoutMACs(o.MACs, nics); len(o.MACs) > 0 {
			items = append(items, o)
		}
	}
	if items = append(items, made...); len(items) > 0 {
		return []fsm.Op{OfferKind.Put(vm.ID, Offers{Node: vm.Node, Items: items}, nil)}
	}
	if _, found := OfferKind.Object(view, vm.ID); found {
		return []fsm.Op{OfferKind.Delete(vm.ID, 0)}
	}
	return nil
}
