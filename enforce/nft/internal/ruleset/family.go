package ruleset

import (
	"fmt"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/fsm"
)

// The families in which Palisade has tables.
const (
	Bridge nfnetlink.Family = unix.NFPROTO_BRIDGE
	ARP    nfnetlink.Family = unix.NFPROTO_ARP
	Inet   nfnetlink.Family = unix.NFPROTO_INET
	Netdev nfnetlink.Family = unix.NFPROTO_NETDEV
)

// Families are the families of the tables of one driver. These tables change together, in one transaction. The table of the last family has
// the index marker (MarkerSet).
type Families []nfnetlink.Family

// Home returns the family whose table has the index marker.
func (t Families) Home() nfnetlink.Family { return t[len(t)-1] }

// Without returns all families but f.
func (t Families) Without(f nfnetlink.Family) Families {
	return slices.DeleteFunc(slices.Clone(t), func(o nfnetlink.Family) bool { return o == f })
}

// With returns the families that support a kind of block.
func (t Families) With(k fsm.Kind) Families {
	return slices.DeleteFunc(slices.Clone(t), func(f nfnetlink.Family) bool { return !Treats(f, k) })
}

// Treats reports whether a family supports a kind of block. ARP packets have no ports, and ARP must work for a guest whose visitors get an
// answer from the node.
func Treats(f nfnetlink.Family, k fsm.Kind) bool { return f != ARP || k == fsm.Drop || k == fsm.Limit }

// NodeTables returns the families for blocks.
func NodeTables() Families { return Families{Bridge, ARP, Inet} }

// ListTables returns the families for lists.
func ListTables() Families { return Families{Bridge, Inet} }

// DeviceTables returns the family that is added to the others while there are devices whose packets reach none of them.
func DeviceTables() Families { return Families{Netdev} }

// Hook priorities. Ours come before defragmentation (-400) and conntrack (-200), so that fragments and packets of established flows are
// dropped, too. After routing we also have a chain after source NAT (100), where packets have the addresses with which they leave.
const (
	PriorityFirst    = -500
	PriorityAfterNAT = 250
	// PriorityReroute comes directly after our first chain for output.
	PriorityReroute = PriorityFirst + 1
)

// PolicyAccept is NF_ACCEPT, the policy of all our base chains.
const PolicyAccept = 1

// The hooks of family arp.
const (
	HookARPIn  = 0 // NF_ARP_IN
	HookARPOut = 1 // NF_ARP_OUT
)

// The hooks of family netdev (enum nf_dev_hooks).
const (
	HookIngress = 0
	HookEgress  = 1
)

// DeviceChain returns the name of a device's base chain. It has the index of the interface, because nftables does not allow every interface
// name.
func DeviceChain(hook uint32, index int) string {
	if hook == HookEgress {
		return fmt.Sprintf("egress_%d", index)
	}
	return fmt.Sprintf("ingress_%d", index)
}

// DeviceChainName matches the names that DeviceChain returns.
var DeviceChainName = regexp.MustCompile(`^(?:in|e)gress_\d+$`)
