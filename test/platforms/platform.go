// Package platforms is the conformance suite for inventory drivers. It takes a blocked VM through the lifecycle operations of a platform,
// counts its packets and a bystander's at their receivers, and compares the API's answers with them.
//
// The package's tests have a rig for each platform. A rig starts the platform and Palisade, describes them as a Platform, and calls Run.
package platforms

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

// Platform is a running platform with Palisade and two VMs, neither of which is blocked.
type Platform struct {
	API        *client.Client // of any node, with the right to block
	Outside    Outside
	Target     *Guest // is blocked during the operations
	Bystander  *Guest // must not lose a packet
	Operations []Operation
}

// Outside is a host beyond the nodes, which exchanges pings with the guests.
type Outside struct {
	Netns     string       // the name of its network namespace, or "" for that of the test
	Addresses []netip.Addr // one for each address family that is tested
}

// Guest is a VM with busybox. It runs the script of Outside.Beacon at each boot, as soon as it has its addresses. It must configure them
// even while it is blocked, so it can't rely on DHCP.
type Guest struct {
	ID        string       // Palisade's id of the VM, or its name. An operation may change this field
	Addresses []netip.Addr // at which the outside reaches it, in the order of Outside.Addresses
	// Run runs a line of shell in the guest, without using its network. The output may contain other text, such as a console's echo. The
	// suite tries again after an error, so Run need not wait for the guest to boot.
	Run func(line string) (output string, err error)
}

// Operation is something that the platform does to the target, such as a reboot or a migration. Operations run in order.
type Operation struct {
	Name string
	Do   func(t *testing.T)
	// Stops is true if the target can't run commands afterwards, because it is stopped, paused, shelved or deleted.
	Stops bool
	// Node is the node on which the API must show the target afterwards. It is optional.
	Node string

	arrive func(*testing.T) (owner string) // replaces Do, see NextCustomer
}

// Role identifies a guest's pings, even behind NAT. Its value is the size of their payload in bytes.
type Role int

// The roles of the two guests.
const (
	Target    Role = 101
	Bystander Role = 102
)

// Beacon returns a line of shell that pings the outside in the background, until the guest stops.
func (o Outside) Beacon(role Role) string {
	var line strings.Builder
	for _, address := range o.Addresses {
		fmt.Fprintf(&line, "(while :; do busybox ping -q -i %g -s %d %s; sleep 0.1; done </dev/null >/dev/null 2>&1 &); ",
			pingInterval.Seconds(), role, address)
	}
	return strings.TrimSuffix(line.String(), "; ")
}

func (r Role) String() string {
	if r == Target {
		return "target"
	}
	return "bystander"
}
