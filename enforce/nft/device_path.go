package nft

// Path is how packets of a guest pass a device.
type Path uint8

// The paths that need chains of their own.
const (
	// Macvtap is a macvtap device. Its egress hook sees what the guest sends.
	Macvtap Path = iota + 1
	// Switched is a port of Open vSwitch's kernel datapath. Its ingress hook sees what the guest sends.
	Switched
	// Read is a device whose frames a program reads from a packet socket before any nftables hook, as Open vSwitch's userspace datapath does.
	// Only XDP can stop what the guest sends, and only completely. Packets that the program sends pass the hooks of the device through which
	// they leave.
	Read
)

// Device is a network device whose packets reach neither a bridge nor this node's own stack.
type Device struct {
	Name  string
	Index int // of the interface; tells a device from a later one of the same name
	Path  Path
}

// hooked returns the chains in the table of blocks that the base chains of the device call.
func (d Device) hooked() (ingress, egress string) {
	switch d.Path {
	case Macvtap:
		return "got", "sent"
	case Switched:
		return "enter", "leave"
	default:
		return "read", "deliver"
	}
}
