package nft

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// For each address, the kernel counts the packets that lists drop. The dropped packets themselves add their addresses to the sets that
// count. So only dropped packets cost more, and memory is needed only for addresses that sent or received something.
const (
	// hitsSize limits the addresses that each of these sets counts at a time. Packets of further addresses are dropped without being counted.
	hitsSize = 8192
	// hitsTimeout is how long an address is kept after its last packet. Hits must be called more often.
	hitsTimeout = time.Minute
)

// Hit counts the packets of an address that lists have dropped since the last call of Hits.
type Hit struct {
	Address        netip.Addr
	Source         bool // packets from it; else packets to it
	Packets, Bytes uint64
}

// hitKey identifies an address in one of the sets that count.
type hitKey struct {
	family nfnetlink.Family
	look   nftrule.Match
	kind   nftset.Kind
	key    nfnetlink.Key
}

// hitSet returns the name of the set that counts what a chain with this lookup finds.
func hitSet(m nftrule.Match, k nftset.Kind) string { return "hits_" + lookName(m, k) }

func hitChain(m nftrule.Match, k nftset.Kind) string { return "hit_" + lookName(m, k) }

// hitRules returns the rules that count the address and drop the packet. If the set is full, the first rule ends there and the second one
// drops.
func (c listChain) hitRules() [][]expr.Any {
	count := &expr.Dynset{SrcRegKey: c.depth.Register(c.family), SetName: hitSet(c.look, c.kind), Operation: unix.NFT_DYNSET_OP_UPDATE}
	drop := nftrule.DropIn(c.family)
	return [][]expr.Any{nftrule.Join(c.address(), []expr.Any{count}, drop), drop}
}

// hasHits reports whether a set of hits belongs to this chain. Frames with VLAN tags are counted in the same sets.
func (c listChain) hasHits() bool { return c.hit && c.depth == nftrule.Outer }

func hitSpec(k nftset.Kind) *ruleset.Set {
	s := ruleset.NewSet(k.DataType())
	s.Flags, s.Size, s.Counter, s.Timeout = unix.NFT_SET_EVAL|unix.NFT_SET_TIMEOUT, hitsSize, true, hitsTimeout
	s.Addresses = true
	return s
}

// Hits returns what lists have dropped by address since the last call. The first call after OpenLists returns what the kernel has counted
// for addresses with packets within the last minute.
func (k *Lists) Hits(ctx context.Context) ([]Hit, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.have == nil || k.tables == nil {
		return nil, nil
	}
	hits, err := k.hits(ctx)
	if err != nil {
		return nil, fmt.Errorf("read what lists dropped: %w", k.failed(err))
	}
	return hits, nil
}

func (k *Lists) hits(ctx context.Context) ([]Hit, error) {
	w, err := k.connected()
	if err != nil {
		return nil, err
	}
	var hits []Hit
	counted := make(map[hitKey]enforce.Counter, len(k.counted))
	for _, c := range listChains(k.families) {
		if !c.hasHits() {
			continue
		}
		n := nftset.Base{Kind: c.kind}.KeyLen()
		err := w.Elements(ctx, c.family, k.opts.Table, hitSet(c.look, c.kind), func(e nfnetlink.Element) {
			at := hitKey{c.family, c.look, c.kind, e.Key}
			counted[at] = e.Counter
			more := e.Counter.Since(k.counted[at]) // everything, if the address had timed out in between
			if more.Packets == 0 {
				return
			}
			addr, _ := netip.AddrFromSlice(e.Key[:n])
			hits = append(hits, Hit{addr, c.look == nftrule.Source, more.Packets, more.Bytes})
		})
		if err != nil {
			maps.Copy(k.counted, counted)
			return hits, err
		}
	}
	k.counted = counted
	return hits, nil
}
