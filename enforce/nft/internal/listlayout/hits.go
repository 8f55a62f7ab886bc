package listlayout

import (
	"time"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// For each address, the kernel counts the packets that lists drop. The dropped packets themselves add their addresses to the sets that
// count. So only dropped packets cost more, and memory is needed only for addresses that sent or received something.
const (
	// HitsSize limits the addresses that each of these sets counts at a time. Packets of further addresses are dropped without being counted.
	HitsSize = 8192
	// hitsTimeout is how long an address is kept after its last packet. Hits must be called more often.
	hitsTimeout = time.Minute
)

// HitSet returns the name of the set that counts what a chain with this lookup finds.
func HitSet(m nftrule.Match, k nftset.Kind) string { return "hits_" + lookName(m, k) }

func (c Chain) hitName() string { return "hit_" + lookName(c.Look, c.Kind) + chainSuffix(c.depth) }

// hitRules returns the rules that count the address and drop the packet. If the set is full, the first rule ends there and the second one
// drops.
func (c Chain) hitRules() [][]expr.Any {
	count := &expr.Dynset{SrcRegKey: c.depth.Register(c.Family), SetName: HitSet(c.Look, c.Kind), Operation: unix.NFT_DYNSET_OP_UPDATE}
	drop := nftrule.DropIn(c.Family)
	return [][]expr.Any{nftrule.Join(c.address(), []expr.Any{count}, drop), drop}
}

// HasHits reports whether a set of hits belongs to this chain. Frames with VLAN tags are counted in the same sets.
func (c Chain) HasHits() bool { return c.hit && c.depth == nftrule.Outer }

func hitSpec(k nftset.Kind) *ruleset.Set {
	s := ruleset.NewSet(k.DataType())
	s.Flags, s.Size, s.Counter, s.Timeout = unix.NFT_SET_EVAL|unix.NFT_SET_TIMEOUT, HitsSize, true, hitsTimeout
	s.Addresses = true
	return s
}
