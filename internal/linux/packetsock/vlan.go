package packetsock

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// The size of struct tpacket_auxdata, and the position of the VLAN tag in it. It begins with the status.
const auxiliarySize, tagOffset = 20, 16

// NewControl returns a buffer for the control message that a socket with PACKET_AUXDATA receives with each frame.
func NewControl() []byte { return make([]byte, unix.CmsgSpace(auxiliarySize)) }

// VLANOf returns the VLAN in the control message of a frame, 0 if the frame had no tag.
func VLANOf(control []byte) uint16 {
	const vlanBits = 0xfff
	if len(control) < unix.CmsgLen(auxiliarySize) {
		return 0
	}
	data := control[unix.CmsgLen(0):]
	if binary.NativeEndian.Uint32(data)&unix.TP_STATUS_VLAN_VALID == 0 {
		return 0
	}
	return binary.NativeEndian.Uint16(data[tagOffset:]) & vlanBits
}
