package nft

import (
	"context"
	"maps"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// waste has large sets that no rule looks into any more. They are emptied before they are deleted: the kernel takes 0.1 to 0.2 s to free a
// million elements, during which nothing else runs on that core and often no rule can be changed.
type waste struct {
	sets     map[listlayout.Base]*nftset.Live
	had      *enforce.Lists   // the content of these and other sets
	families ruleset.Families // the families of the tables that have these sets
}

// wasteRest is the pause between two steps of Sweep, as a multiple of the step. Sweep then needs half a minute and a tenth of a core for a
// million elements.
const wasteRest = 9

// setAside returns the sets to delete now, and leaves large ones with known content to Sweep. Sets that already wait for Sweep are deleted
// now, because their memory is needed.
func (k *Lists) setAside(dropped []ruleset.NameIn) (rest []ruleset.NameIn) {
	large := &waste{sets: make(map[listlayout.Base]*nftset.Live), had: k.have, families: k.families}
	names := make(map[string]bool)
	for b, s := range k.live {
		for _, d := range dropped {
			if d.Name == s.Name && s.Count > smallSet {
				large.sets[b], names[s.Name] = s, true
			}
		}
	}
	if len(names) == 0 {
		return dropped
	}
	for _, d := range dropped {
		if !names[d.Name] {
			rest = append(rest, d)
		}
	}
	rest = append(rest, k.waste.names()...)
	k.waste = large
	return rest
}

func (w *waste) names() (sets []ruleset.NameIn) {
	if w == nil {
		return nil
	}
	for s := range maps.Values(w.sets) {
		for _, f := range w.families {
			sets = append(sets, ruleset.NameIn{Family: f, Name: s.Name})
		}
	}
	return sets
}

// Sweep frees the memory of large sets that were replaced or removed. If no devices are left (interfaces of VMs on macvtap or Open
// vSwitch), it then empties the nftables table for them. It works in small transactions with pauses, and Bring does not wait for it. After
// an error, for example because another program changed the sets, the next Bring deletes the rest. Only one goroutine may call it.
//
// Before all that, Sweep loads the sets that make the lookups of prefixes faster. Bring does wait for this step.
func (k *Lists) Sweep(ctx context.Context) error {
	if err := k.makeCoarse(ctx); err != nil {
		return err
	}
	for _, at := range []**waste{&k.waste, &k.abandoned} {
		if err := k.sweep(ctx, at); err != nil {
			return err
		}
	}
	return nil
}

func (k *Lists) sweep(ctx context.Context, at **waste) error {
	k.mu.Lock()
	old := *at
	k.mu.Unlock()
	if old == nil {
		return nil
	}
	some, n := make(map[listlayout.Base][]nfnetlink.Element), 0
	for e := range eachOnce(old.had) {
		b, key := listlayout.KeyOf(e)
		if old.sets[b] == nil {
			continue
		}
		some[b] = append(some[b], nfnetlink.Element{Key: key})
		if n++; n < k.opts.ChunkElements {
			continue
		}
		begin := time.Now()
		if more, err := k.remove(ctx, at, old, some); !more || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wasteRest * time.Since(begin)):
		}
		n = 0
	}
	_, err := k.remove(ctx, at, old, nil)
	return err
}

// remove deletes the given elements (some) from the sets of old. If some is nil, it deletes all that is left of old. more is false if there
// is nothing left to do: the sets are gone, or the next Bring will delete them.
func (k *Lists) remove(ctx context.Context, at **waste, old *waste, some map[listlayout.Base][]nfnetlink.Element) (more bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if *at != old {
		return false, nil
	}
	if _, err := k.connected(); err != nil {
		return false, err
	}
	w := k.begin(ctx, old.sets)
	w.Families = old.families
	switch {
	case some != nil:
		w.remove = some
	case at == &k.abandoned:
		*at = nil
		w.Clear(ruleset.Netdev)
	default:
		*at = nil
		for _, s := range old.names() {
			w.DeleteSet(s.Family, s.Name)
		}
	}
	if w.send(k.commitSure); w.err != nil {
		return false, k.lost(w.err)
	}
	return *at != nil, nil
}
