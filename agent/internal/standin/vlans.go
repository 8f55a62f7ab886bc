package standin

import (
	"context"
	"encoding/binary"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/packetsock"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	typeOffset   = 12              // of the EtherType in a frame
	vlanInterval = 2 * time.Second // between checks of Options.VLANs
)

// segment says where a responder listens: in some VLANs of one bridge. The zero value stands for untagged frames on all bridges.
type segment struct {
	bridge int // its index
	vlans  []uint16
}

// respondInVLANs runs responders for Options.VLANs until ctx ends.
func (s *standIn) respondInVLANs(ctx context.Context) {
	for ctx.Err() == nil {
		bridges := s.VLANs()
		round, cancel := context.WithCancel(ctx)
		var responders sync.WaitGroup
		for bridge, vlans := range bridges {
			if len(vlans) > 0 {
				s.startResponders(round, &responders, segment{bridge: bridge, vlans: vlans})
			}
		}
		for loop.SleepUntilTick(ctx, vlanInterval) {
			if !maps.EqualFunc(bridges, s.VLANs(), slices.Equal) {
				break
			}
		}
		cancel()
		responders.Wait()
	}
}

// listenTagged opens a socket that tells the VLAN of each frame. The kernel discards the tag before it serves sockets for one EtherType.
func listenTagged(p protocol, bridge int) (*os.File, error) {
	filter := p.filter
	if filter == nil {
		filter = []unix.SockFilter{{Code: unix.BPF_RET | unix.BPF_K, K: maxFrame}}
	}
	ofProtocol := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: typeOffset},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(p.etherType), Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K},
	}
	return packetsock.Listen(packetsock.Options{
		Protocol: unix.ETH_P_ALL, Index: bridge, Filter: slices.Concat(ofProtocol, filter),
		Prepare: func(fd int) error {
			_ = unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1) // only saves work; old kernels lack it
			return unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_AUXDATA, 1)
		},
	})
}

// withTag returns a frame with the tag of a VLAN, or unchanged if vlan is 0.
func withTag(frame []byte, vlan uint16) []byte {
	if vlan == 0 {
		return frame
	}
	return slices.Insert(frame, typeOffset, binary.BigEndian.AppendUint32(nil, unix.ETH_P_8021Q<<16|uint32(vlan))...)
}
