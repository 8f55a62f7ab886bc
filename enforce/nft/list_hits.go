package nft

import (
	"context"
	"fmt"
	"maps"
	"net/netip"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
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
	for _, c := range listlayout.Chains(k.families) {
		if !c.HasHits() {
			continue
		}
		n := nftset.Base{Kind: c.Kind}.KeyLen()
		err := w.Elements(ctx, c.Family, k.opts.Table, listlayout.HitSet(c.Look, c.Kind), func(e nfnetlink.Element) {
			at := hitKey{c.Family, c.Look, c.Kind, e.Key}
			counted[at] = e.Counter
			more := e.Counter.Since(k.counted[at]) // everything, if the address had timed out in between
			if more.Packets == 0 {
				return
			}
			addr, _ := netip.AddrFromSlice(e.Key[:n])
			hits = append(hits, Hit{addr, c.Look == nftrule.Source, more.Packets, more.Bytes})
		})
		if err != nil {
			maps.Copy(k.counted, counted)
			return hits, err
		}
	}
	k.counted = counted
	return hits, nil
}
