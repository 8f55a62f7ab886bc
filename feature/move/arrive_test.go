package move

import (
	"testing"

	"github.com/palisade/palisade/feature"
)

// A VM that comes back to its home segment needs no link, even if its home node can't be asked.
func TestNoLinkAtHome(t *testing.T) {
	l := linkTo(7, "b", 1)
	l.Spares = []Home{{End: End{Node: "c"}, Bridge: "br0"}}
	for _, node := range []string{"a", "c"} {
		m := &mover{node: feature.Node{ID: node}}
		if err := m.join(t.Context(), &l, feature.Guest{ID: "web"}, &outcome{}); err != nil || l.number != 7 || l.Away.Node != "b" {
			t.Errorf("%s: %v, link %+v", node, err, l)
		}
	}
}
