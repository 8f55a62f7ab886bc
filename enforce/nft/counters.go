package nft

import (
	"context"
	"fmt"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/blocklayout"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
)

// Counters returns how much traffic of each element was dropped on this node since the element was added, summed over all tables. It does
// not include what XDP dropped. Elements that the kernel does not contain are left out. Elements that jump to the chain of a treatment
// have no counters of their own, so the result has zero for them. Their chain has the count: to get it, pass the element of the chain,
// which has only a Treatment.
func (k *Kernel) Counters(ctx context.Context, elements []enforce.Element) (map[enforce.Element]enforce.Counter, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.adopted {
		return nil, ErrNotAdopted
	}
	var asked []blocklayout.Change // elements that are counted in their set
	counters := make(map[enforce.Element]enforce.Counter, len(elements))
	var chains []enforce.Element
	for _, e := range elements {
		c, err := k.locate(e)
		if err != nil {
			return nil, err
		}
		t, _ := e.Treatment.Terms()
		_, present := k.shadow[e]
		switch {
		case c.Base.Kind == nftset.Chain && present:
			chains = append(chains, e)
		case c.Base.Kind == nftset.Chain:
		case c.Chain == "" && t.Kind != enforce.Page:
			asked = append(asked, c)
		case present:
			counters[e] = enforce.Counter{}
		}
	}
	err := k.retryOnce(ctx, func() error {
		if _, err := k.connected(); err != nil {
			return err
		}
		if err := k.countSets(ctx, asked, counters); err != nil {
			return err
		}
		return k.countChains(ctx, chains, counters)
	})
	if err != nil {
		return nil, fmt.Errorf("read counters: %w", err)
	}
	return counters, nil
}

func (k *Kernel) countSets(ctx context.Context, asked []blocklayout.Change, counters map[enforce.Element]enforce.Counter) error {
	answers, err := k.wire.Get(ctx, k.opts.Table, k.queries(nil, asked, false))
	if err != nil {
		return err
	}
	for _, c := range asked {
		var sum enforce.Counter
		found := false
		for _, f := range k.families {
			if !c.Base.In(f) {
				continue
			}
			a := answers[0]
			answers = answers[1:]
			sum = sum.Plus(a.Counter)
			found = found || a.Found
		}
		if found {
			counters[c.Element] = sum
		}
	}
	return nil
}

func (k *Kernel) countChains(ctx context.Context, chains []enforce.Element, counters map[enforce.Element]enforce.Counter) error {
	for _, e := range chains {
		var sum enforce.Counter
		terms, _ := e.Treatment.Terms()
		for _, f := range k.families.With(terms.Kind) {
			s, err := k.wire.ReadChain(ctx, f, k.opts.Table, string(e.Treatment))
			if err != nil {
				return err
			}
			sum = sum.Plus(s.Counter)
		}
		counters[e] = sum
	}
	return nil
}
