package nft

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

func TestCutMessage(t *testing.T) {
	first := nfnetlink.AppendQuery(nil, 7, "palisade", nfnetlink.Query{Family: ruleset.Inet, Set: "a4_32", Key: []byte{192, 0, 2, 1}})
	both := nfnetlink.AppendQuery(first, 8, "palisade", nfnetlink.Query{Family: ruleset.Bridge, Set: "macs", Key: []byte{1, 2, 3, 4, 5, 6}})

	h, data, rest, err := nfnetlink.CutMessage(both)
	if err != nil || h.Sequence != 7 || len(rest) != len(both)-len(first) {
		t.Fatalf("got sequence %d, %d bytes left, error %v", h.Sequence, len(rest), err)
	}
	var got []nfnetlink.Element
	nfnetlink.EachElement(data, func(e nfnetlink.Element) { got = append(got, e) })
	if want := (nfnetlink.Element{Key: nfnetlink.Key{192, 0, 2, 1}}); len(got) != 1 || got[0] != want {
		t.Errorf("got elements %v, want %v", got, want)
	}
	if h, _, rest, err = nfnetlink.CutMessage(rest); err != nil || h.Sequence != 8 || len(rest) != 0 {
		t.Errorf("second: got sequence %d, %d bytes left, error %v", h.Sequence, len(rest), err)
	}

	for n := range first {
		if _, _, _, err := nfnetlink.CutMessage(first[:n]); err == nil {
			t.Errorf("the first %d of %d bytes were taken for a message", n, len(first))
		}
	}
	for _, length := range []uint32{0, nfnetlink.MessageHeader - 1, uint32(len(first)) + 1, 1<<32 - 1} {
		b := append([]byte(nil), first...)
		binary.NativeEndian.PutUint32(b, length)
		if _, _, _, err := nfnetlink.CutMessage(b); err == nil {
			t.Errorf("cutMessage accepted a header that gives the length %d, in a message of %d bytes", length, len(first))
		}
	}

	missing := binary.NativeEndian.AppendUint32(nil, unix.NLMSG_HDRLEN+4)
	missing = binary.NativeEndian.AppendUint16(missing, uint16(netlink.Error))
	missing = append(missing, make([]byte, 10)...)
	missing = binary.NativeEndian.AppendUint32(missing, ^uint32(unix.ENOENT)+1)
	if h, data, _, err = nfnetlink.CutMessage(missing); err != nil || h.Type != netlink.Error || !errors.Is(nfnetlink.ErrorIn(data),
		unix.ENOENT) {
		t.Errorf("got type %d, data %x, error %v", h.Type, data, err)
	}
}

// TestTouchMemory: the message changes nothing, and the connection can still be used.
func TestTouchMemory(t *testing.T) {
	k := open(t, newNetNS(t))
	before := generation(t, k)
	for _, size := range []uint32{1000, 6_000, 13_000, 156_250, 196_608, 196_609, 1 << 20} {
		block := contiguousBytes(&nftset.Live{Size: size})
		if want := map[uint32]int{13_000: 512 << 10, 156_250: 4 << 20, 196_608: 4 << 20}[size]; block != want {
			t.Errorf("a set of %d takes a block of %d, want %d", size, block, want)
		}
		if block > 0 {
			if err := k.wire.TouchMemory(block); err != nil {
				t.Error(err)
			}
		}
	}
	if now := generation(t, k); now != before {
		t.Errorf("generation %d became %d", before, now)
	}
}
