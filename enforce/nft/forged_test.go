package nft

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

func TestOtherAddressesDoNotEvadeABlock(t *testing.T) {
	h := newBlockBed(t)
	h.brNetfilter(0)
	var out, in int
	h.Blocked.NS.Do(func() (err error) { out, err = packetSocket("eth0"); return err })
	h.Innocent.NS.Do(func() (err error) { in, err = packetSocket("eth0"); return err })
	t.Cleanup(func() { _ = unix.Close(out); _ = unix.Close(in) })
	packet := ip4(0, make([]byte, 64))
	packet[15] = 99 // the last byte of the source address
	forged := frame(0, summed(packet), 0x0800)
	forged[11] = 0x99 // the last byte of the source MAC address

	_, _ = unix.Write(out, forged)
	if countFrames(in, forged, 1, true) != 1 {
		t.Fatal("the frame does not arrive even without a block")
	}
	h.commit(fsm.AddBlock{Target: fsm.Target{VM: h.Blocked.Name}})
	_, _ = unix.Write(out, forged)
	if countFrames(in, forged, 1, false) != 0 {
		t.Error("a blocked VM reaches its neighbour from other MAC and IP addresses")
	}
}
