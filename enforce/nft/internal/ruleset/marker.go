package ruleset

import (
	"encoding/binary"
	"fmt"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// MarkerSet is the name of a set with a single element: the log index whose state the tables enforce. Only one of the driver's tables has
// it, see Families.Home. The key of the element has the high and the low 32 bits of the index, each as a packet mark. The element's comment
// repeats the index for people who list the rules.
const MarkerSet = "enforced"

// MarkerSpec declares the marker set.
func MarkerSpec() *Set {
	return NewSet(nftables.MustConcatSetType(nftables.TypeMark, nftables.TypeMark))
}

// SetMarker replaces the log index in the marker set. note is appended to the comment that nft shows beside it.
func (b *Writer) SetMarker(index uint64, note string) {
	b.Add(unix.NFT_MSG_DELSETELEM, 0, b.Families.Home(), "flush the index marker", nfnetlink.AppendElementList(nil, b.Table, MarkerSet))
	b.AddElements(Families{b.Families.Home()}, MarkerSet, 8,
		[]nfnetlink.Element{{Key: MarkerKey(index), Comment: fmt.Sprintf("log index %d%s", index, note)}})
}

// MarkerKey encodes a log index as a key of the marker set.
func MarkerKey(index uint64) (k nfnetlink.Key) {
	binary.NativeEndian.PutUint32(k[0:], uint32(index>>32))
	binary.NativeEndian.PutUint32(k[4:], uint32(index))
	return k
}

// MarkerIndex is the inverse of MarkerKey.
func MarkerIndex(k nfnetlink.Key) uint64 {
	return uint64(binary.NativeEndian.Uint32(k[0:]))<<32 | uint64(binary.NativeEndian.Uint32(k[4:]))
}

// Index returns the log index that the tables enforce, 0 if none is recorded.
func (r Ruleset) Index(families Families) (index uint64) {
	for _, e := range r.Markers(families) {
		index = max(index, MarkerIndex(e.Key))
	}
	return index
}

// Markers returns the elements of the marker set, none if another program changed its type or loaded the tables from a file.
func (r Ruleset) Markers(families Families) []nfnetlink.Element {
	if s := r.Of(families.Home()).Sets[MarkerSet]; s != nil && s.SameType(MarkerSpec()) && !r.Copied(families) {
		return s.Elements
	}
	return nil
}
