package nft

import (
	"context"
	"math/bits"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// listWriter writes changes of lists in transactions of limited size, so that an urgent change waits for at most one of them.
type listWriter struct {
	ruleset.Writer
	k       *Lists
	ctx     context.Context
	room    int // elements that still fit
	add     map[listlayout.Base][]nfnetlink.Element
	remove  map[listlayout.Base][]nfnetlink.Element
	sets    map[listlayout.Base]*nftset.Live
	queries []nfnetlink.Query // read back the first and the last element of each message
	err     error             // the first error; nothing is written after it
}

func (k *Lists) begin(ctx context.Context, sets map[listlayout.Base]*nftset.Live) *listWriter {
	return &listWriter{
		Writer: *k.writer(), k: k, ctx: ctx, room: k.opts.ChunkElements, sets: sets,
		add: make(map[listlayout.Base][]nfnetlink.Element), remove: make(map[listlayout.Base][]nfnetlink.Element),
	}
}

// put adds an element to w.add or w.remove, and commits if the transaction is full.
func (w *listWriter) put(into map[listlayout.Base][]nfnetlink.Element, b listlayout.Base, k nfnetlink.Key) {
	into[b] = append(into[b], nfnetlink.Element{Key: k})
	w.spend(1)
}

// flush commits the transaction and reads back samples of its elements. The next Check verifies the rules.
func (w *listWriter) flush() { w.send(w.k.commit) }

func (w *listWriter) send(commit func(context.Context, *nfnetlink.Batch) error) {
	w.gather(w.add, w.AddElements, false)
	w.gather(w.remove, w.DeleteElements, true)
	if w.err == nil {
		w.err = commit(w.ctx, &w.Batch)
	}
	if w.err == nil {
		w.err = w.k.confirm(w.ctx, w.queries)
	}
	w.Reset()
	w.room, w.queries = w.k.opts.ChunkElements, w.queries[:0]
}

// gather puts elements into the transaction.
func (w *listWriter) gather(of map[listlayout.Base][]nfnetlink.Element, put func(in ruleset.Families, set string, keyLen int,
	list []nfnetlink.Element),
	gone bool) {
	for b, list := range of {
		if len(list) == 0 {
			continue
		}
		of[b] = list[:0] // the next transaction reuses the memory
		set, n := w.sets[b].Name, b.Base.KeyLen()
		put(w.Families, set, n, list)
		for first := 0; first < len(list); first += nfnetlink.ElementsPerMessage {
			last := min(first+nfnetlink.ElementsPerMessage, len(list)) - 1
			for _, f := range w.Families {
				w.queries = append(w.queries,
					nfnetlink.Query{Family: f, Set: set, Key: list[first].Key[:n], Gone: gone}, nfnetlink.Query{Family: f, Set: set,
						Key: list[last].Key[:n], Gone: gone})
			}
		}
	}
}

// spend counts elements of the transaction, and commits it when it is full.
func (w *listWriter) spend(elements int) {
	if w.room -= elements; w.room > 0 {
		return
	}
	if len(w.k.stale) > 0 {
		w.flush() // a stale set may have the new elements already, and commitSure does not allow a transaction that changes nothing
		return
	}
	w.send(w.k.commitSure)
}

// addListSet creates a set in all tables. A large set fills a transaction.
func (w *listWriter) addListSet(b listlayout.Base, s *nftset.Live) {
	for _, f := range w.Families {
		if n := contiguousBytes(s); n > 0 && w.err == nil {
			_ = w.k.wire.TouchMemory(n) // only an optimization
		} else if n := 8 << bits.Len(uint(s.Size*4/3-1)); n >= 4<<20 {
			touchPages(n)
		}
		w.AddSet(f, s.Name, b.Spec(s.Size))
		w.spend(creationCost(s))
	}
}

// creationCost returns how many added elements cost the kernel as much as creating the set. The kernel allocates and clears the buckets,
// which takes 10 ms for 150,000 elements if the memory was not used before.
func creationCost(s *nftset.Live) int { return int(s.Size / 40) }

// contiguousBytes returns the size of the contiguous memory that the kernel allocates for the set: a power of two of 8-byte buckets, of
// which at most 3/4 are used, and a header. The header doubles the size, because the kernel rounds it up to a power of two. It returns 0
// for small sets, and above 4 MiB, where the kernel uses separate pages.
func contiguousBytes(s *nftset.Live) int {
	const minBytes, maxBytes = 256 << 10, 4 << 20
	if n := 16 << bits.Len(uint(s.Size*4/3-1)); n >= minBytes && n <= maxBytes {
		return n
	}
	return 0
}

// touchPages is TouchMemory for sets that the kernel builds from separate pages. The kernel reuses pages that were freed last.
func touchPages(n int) {
	if m, err := unix.Mmap(-1, 0, n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_POPULATE); err == nil {
		_ = unix.Munmap(m)
	}
}
