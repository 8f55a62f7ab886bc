package apps

import (
	"slices"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// lastingLinks returns the links of an app whose VMs still belong to its account.
func (p *plan) lastingLinks(a *state.App) []state.VMLink {
	return slices.DeleteFunc(slices.Clone(a.Links), func(l state.VMLink) bool { return p.EndedLinks[state.LinkID(a, l)] })
}

// forgetLinkKeys deletes the keys of links that were removed.
func (p *plan) forgetLinkKeys() {
	for id := range p.LinkKeys {
		if _, exists := p.EndedLinks[id]; !exists {
			p.ops[id] = []fsm.Op{fsm.DeleteObject{Kind: state.KindLinkKey, ID: id}}
		}
	}
}
