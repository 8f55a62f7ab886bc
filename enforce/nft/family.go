package nft

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/fsm"
)

type family = nfnetlink.Family

const (
	bridge family = unix.NFPROTO_BRIDGE
	arp    family = unix.NFPROTO_ARP
	inet   family = unix.NFPROTO_INET
	netdev family = unix.NFPROTO_NETDEV
)

// tables are the families of the tables of one driver. These tables change together, in one transaction. The table of the last family has
// the index marker (markerSet).
type tables []family

func (t tables) home() family { return t[len(t)-1] }

// without returns all families but f.
func (t tables) without(f family) tables {
	return slices.DeleteFunc(slices.Clone(t), func(o family) bool { return o == f })
}

// with returns the families that support a kind of block.
func (t tables) with(k fsm.Kind) tables {
	return slices.DeleteFunc(slices.Clone(t), func(f family) bool { return !treats(f, k) })
}

// treats reports whether a family supports a kind of block. ARP packets have no ports, and ARP must work for a guest whose visitors get an
// answer from the node.
func treats(f family, k fsm.Kind) bool { return f != arp || k == fsm.Drop || k == fsm.Limit }

// nodeTables are the families for blocks, and listTables those for lists. deviceTables is added to both while there are devices whose
// packets reach none of these families.
func nodeTables() tables   { return tables{bridge, arp, inet} }
func listTables() tables   { return tables{bridge, inet} }
func deviceTables() tables { return tables{netdev} }
