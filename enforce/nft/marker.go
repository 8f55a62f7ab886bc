package nft

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// markerSet is the name of a set with a single element: the log index whose state the tables enforce. Only one of the driver's tables has
// it, see tables.home. The key of the element has the high and the low 32 bits of the index, each as a packet mark. The element's comment
// repeats the index for people who list the rules.
const markerSet = "enforced"

func markerSpec() *nftSet {
	return newSet(nftables.MustConcatSetType(nftables.TypeMark, nftables.TypeMark))
}

// setMarker replaces the log index in the marker set. note is appended to the comment that nft shows beside it.
func (b *writer) setMarker(index uint64, note string) {
	b.Add(unix.NFT_MSG_DELSETELEM, 0, b.families.home(), "flush the index marker", nfnetlink.AppendElementList(nil, b.table, markerSet))
	b.addElements(tables{b.families.home()}, markerSet, 8,
		[]nfnetlink.Element{{Key: markerKey(index), Comment: fmt.Sprintf("log index %d%s", index, note)}})
}

func markerKey(index uint64) (k key) {
	binary.NativeEndian.PutUint32(k[0:], uint32(index>>32))
	binary.NativeEndian.PutUint32(k[4:], uint32(index))
	return k
}

func markerIndex(k key) uint64 {
	return uint64(binary.NativeEndian.Uint32(k[0:]))<<32 | uint64(binary.NativeEndian.Uint32(k[4:]))
}

// index returns the log index that the tables enforce, 0 if none is recorded.
func (r ruleset) index(families tables) (index uint64) {
	for _, e := range r.markers(families) {
		index = max(index, markerIndex(e.Key))
	}
	return index
}

// markers returns the elements of the marker set, none if another program changed its type or loaded the tables from a file.
func (r ruleset) markers(families tables) []nfnetlink.Element {
	if s := r.of(families.home()).sets[markerSet]; s != nil && s.sameType(markerSpec()) && !r.copied(families) {
		return s.elements
	}
	return nil
}

// listMarker is the log index of the tables and, if they hold exactly the lists of that index, the hash of their content.
type listMarker struct {
	index uint64
	hash  [32]byte // zero: the content is incomplete or has leftovers
}

// note returns the end of the marker's comment, which is the only place where the hash is stored.
func (m listMarker) note() string {
	if m.hash == [32]byte{} {
		return ", incomplete"
	}
	return fmt.Sprintf(", content %x", m.hash)
}

// readListMarker returns the marker. The content counts as incomplete unless the comment of that marker repeats the
// index and has a hash.
func readListMarker(r ruleset, families tables) (m listMarker) {
	for _, e := range r.markers(families) {
		if index := markerIndex(e.Key); index >= m.index {
			m = listMarker{index: index}
			text, ok := strings.CutPrefix(e.Comment, fmt.Sprintf("log index %d, content ", index))
			if hash, err := hex.DecodeString(text); ok && err == nil && len(hash) == len(m.hash) {
				copy(m.hash[:], hash)
			}
		}
	}
	return m
}
