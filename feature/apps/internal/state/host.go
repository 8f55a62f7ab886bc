package state

import (
	"encoding/hex"
	"net/netip"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

// Role is what a host does.
type Role = string

// The roles of hosts.
const (
	AppHost   Role = hostapi.RoleBack  // runs containers
	EntryHost Role = hostapi.RoleFront // has a public address, and balances requests over backs
)

// RoleOf returns the role that a host needs for a front or a back.
func RoleOf(isFront bool) Role {
	if isFront {
		return EntryHost
	}
	return AppHost
}

// RoleName returns what users call a host with this role.
func RoleName(isFront bool) string {
	if isFront {
		return "entry host"
	}
	return "app host"
}

// The states of a host.
const (
	Invited = "invited" // it has a join token, and has not joined yet
	Ready   = "ready"
	Leaving = "leaving" // it still runs what could not be replaced yet
	Gone    = "gone"    // nothing runs there any more
)

// Host is a machine that somebody lends to the fleet. Its load and health are not in the state. Neither is the IP address of a back,
// because the machine can stand in its owner's home.
type Host struct {
	ID     string      `json:"-"`
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new

	Name  string `json:"name,omitempty"` // as the machine calls itself
	Role  Role   `json:"role"`
	State string `json:"state"`
	// Owner is a word by which admins know who owns the machine. Two copies of an app never run with one owner. Empty: not known.
	Owner string `json:"owner,omitempty"`
	Own   bool   `json:"own,omitempty"` // the machine belongs to the hoster
	// Address is where visitors reach a front.
	Address netip.Addr `json:"address,omitzero"`
	// Address6 is the IPv6 address of a front that also has one.
	Address6 netip.Addr `json:"address6,omitzero"`

	Invitation hostapi.Hash `json:"invitation"`     // of the join token's secret
	Until      time.Time    `json:"until,omitzero"` // when the join token ends
	Token      hostapi.Hash `json:"token"`          // of the host's own key; zero before it joins
	Leaving    time.Time    `json:"leaving,omitzero"`

	Key     hostapi.Key   `json:"key"` // what secrets for this host are encrypted with
	Offer   hostapi.Offer `json:"offer"`
	Arch    string        `json:"arch,omitempty"`
	Kernel  string        `json:"kernel,omitempty"`
	Runtime string        `json:"runtime,omitempty"`
}

// Addresses returns where visitors reach a front.
func (h *Host) Addresses() []netip.Addr {
	if !h.Address6.IsValid() || h.Address6 == h.Address {
		return []netip.Addr{h.Address}
	}
	return []netip.Addr{h.Address, h.Address6}
}

// HostKey says which host a key belongs to.
type HostKey struct {
	Host string `json:"host"`
}

// KeyID returns the id of the HostKey for the hash of a key.
func KeyID(h hostapi.Hash) string { return hex.EncodeToString(h[:]) }
