package nft

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Lists makes the kernel of one network namespace drop the content of lists. It has tables of its own, so that a million elements slow
// nothing else down: `bridge palisade_lists`, `inet palisade_lists` and, while there are devices whose packets reach neither (SetDevices),
// `netdev palisade_lists`. The tables are created when the first list is blocked. The first two then stay. Its methods are safe for
// concurrent use and run one after the other, but SetDevices and Unenforced do not wait for a load. Neither an error nor the start or exit
// of the process removes anything from the kernel.
//
// Lists has no copy of the elements. It only knows which content it loaded.
type Lists struct {
	driver
	// have is the content of the live sets; nil if the kernel was not read since the start or an error.
	have         *enforce.Lists
	live         map[listlayout.Base]*nftset.Live
	stale        map[listlayout.Base]bool // live sets with elements that are not in have
	legacy       []listlayout.Set         // sets in force whose content is not known
	newest       map[listlayout.Base]int  // the highest generation of each set
	coarse       []listlayout.CoarseSet   // those that rules look into
	coarseDue    bool                     // Sweep has not tried to make coarse sets for these prefixes yet
	coarseFailed time.Time
	marker       listlayout.Marker
	damaged      listlayout.Found           // what the kernel has while tables is nil
	unused       []ruleset.NameIn           // sets that the next Bring deletes
	counted      map[hitKey]enforce.Counter // what Hits has returned
	// Sweep frees both: waste has sets that were replaced, abandoned has the sets in the table of devices once the last device is gone.
	waste, abandoned *waste
}

// listChunk is how many elements one transaction changes in each table, which takes a quarter of a millisecond. More elements do not make a
// load faster, and much fewer make it slower.
const listChunk = 250

// OpenLists connects to the kernel and changes nothing. Table defaults to "palisade_lists" and ChunkElements to 250. The options for sizes
// of sets are not used, because sizes follow the lists.
func OpenLists(o Options) (*Lists, error) {
	k := &Lists{driver: driver{families: ruleset.ListTables()}, counted: map[hitKey]enforce.Counter{}}
	if err := k.open(o, "palisade_lists", listChunk); err != nil {
		return nil, err
	}
	k.devices.hooks = newHooks(k.opts, func(Device) (ingress, egress string) { return listlayout.Ingress, listlayout.Egress })
	return k, nil
}

// Close closes the connection. The kernel keeps enforcing what it contains.
func (k *Lists) Close() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.forget()
	return errors.Join(k.hangUp(), k.devices.close())
}

// lost closes the connection after an error, and forgets what the kernel contains, so that it is read again.
func (k *Lists) lost(err error) error {
	k.forget()
	return k.failed(err)
}

// forget makes the next call read the kernel again. It then finds the sets that wait for Sweep among the unused ones.
func (k *Lists) forget() { k.have, k.waste, k.abandoned = nil, nil, nil }

// Index returns the log index of the lists in the kernel, 0 if it has none.
func (k *Lists) Index(ctx context.Context) (uint64, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.known(ctx, nil); err != nil {
		return 0, k.lost(err)
	}
	return k.marker.Index, nil
}

// inForce returns the sets that the rules have to look into.
func inForce(live map[listlayout.Base]*nftset.Live, legacy []listlayout.Set) []listlayout.Set {
	sets := slices.Clone(legacy)
	for b, s := range live {
		sets = append(sets, listlayout.Set{Base: b, Name: s.Name})
	}
	return listlayout.SortSets(sets)
}

func (k *Lists) newSet(b listlayout.Base, n int) *nftset.Live {
	const least = 1024
	k.newest[b]++
	// The set gets some extra room. Otherwise every addition would load it anew.
	return &nftset.Live{Name: b.Name(k.newest[b]), Generation: k.newest[b], Size: roomFor(max(least, n+n/32)), Count: n}
}

// known reads what the kernel contains, unless that is known. If the kernel contains exactly want, then want becomes the live content.
// Otherwise the sets that were found stay in force until the new content is complete.
func (k *Lists) known(ctx context.Context, want *enforce.Lists) error {
	if _, err := k.connected(); err != nil {
		return err
	}
	adoptable := want != nil && k.have != nil && len(k.live) == 0 && len(k.legacy) > 0
	if k.have != nil && !adoptable {
		return nil
	}
	k.families = k.families.Without(ruleset.Netdev)
	if err := k.findDevices(ctx); err != nil {
		return err
	}
	in, at, err := k.find(ctx)
	if err != nil {
		return err
	}
	sound := len(in.Problems(k.families)) == 0
	k.verifiedAt, k.newest, k.marker, k.unused = at, in.Newest, in.Marker, in.Unused
	if k.tables, k.damaged = nil, in; sound {
		k.tables = in.Tables
	}
	k.live, k.stale, k.legacy = make(map[listlayout.Base]*nftset.Live), make(map[listlayout.Base]bool), in.Used
	k.have, k.coarse, k.coarseDue = &enforce.Lists{}, in.Coarse, len(in.Coarse) == 0
	if want == nil || !sound || in.Marker.Hash != want.Hash() || in.Marker.Hash == [32]byte{} {
		return nil
	}
	n := counts(want)
	live := make(map[listlayout.Base]*nftset.Live, len(n))
	for _, s := range in.Used {
		_, generation, _ := listlayout.ParseName(s.Name)
		live[s.Base] = &nftset.Live{Name: s.Name, Generation: generation, Size: in.Sizes[s.Name], Count: n[s.Base]}
	}
	if len(live) != len(in.Used) || len(live) != len(n) {
		return nil
	}
	if all, err := k.spots(ctx, want, live, listSpots); err != nil || !all {
		return err
	}
	k.have, k.live, k.legacy = want, live, nil
	return nil
}

// Check returns an error if another program changed the tables; the next Bring repairs them. If any program has changed rules since the
// last check, it compares rules and sets, and reads some random elements.
func (k *Lists) Check(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.have == nil {
		return nil
	}
	if k.marker.Index == 0 {
		return k.checkAbsent(ctx)
	}
	if err := k.check(ctx); err != nil {
		return k.lost(err)
	}
	problems, err := k.devices.check(ctx)
	if err == nil && len(problems) > 0 {
		err = fmt.Errorf("%w: %q", errTampered, problems)
	}
	return err
}

// checkAbsent returns an error if there were no tables, and another program has loaded some.
func (k *Lists) checkAbsent(ctx context.Context) error {
	if k.tables != nil || k.damaged.Exists() {
		return nil
	}
	exists, err := k.exists(ctx, k.families)
	if err != nil {
		return k.lost(err)
	}
	if exists {
		return k.lost(errTampered)
	}
	return nil
}

func (k *Lists) check(ctx context.Context) error {
	now, err := k.now(ctx)
	if err != nil || k.verifiedAt.undisturbed(now) {
		return err
	}
	in, at, err := k.find(ctx)
	if err != nil {
		return err
	}
	if len(in.Problems(k.families))+len(k.tables.Problems(in.Tables)) > 0 || in.Marker != k.marker {
		return errTampered
	}
	if all, err := k.spots(ctx, k.have, k.live, listSpots/4); err != nil || !all {
		return errors.Join(errTampered, err)
	}
	k.verifiedAt = at
	return nil
}

// roomFor returns the largest size of a set that takes no more memory than one for n elements.
func roomFor(n int) uint32 { return uint32(3 << bits.Len(uint(n*4/3-1)) / 4) }
