package state

import (
	"crypto/rand"
	"iter"
	"net/netip"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

// Placement is an app's proxy or replica on a host. It has a copy of all that its host needs, so that a new version of the app does not
// change the places of the old one.
type Placement struct {
	ID     string      `json:"-"`
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new
	Kept   bool        `json:"-"` // it only holds a KeptVolume

	App     string      `json:"app"`
	Host    string      `json:"host"`
	Front   bool        `json:"front,omitempty"`
	Made    time.Time   `json:"made"`
	Address netip.Addr  `json:"address"`        // in the tunnel
	IPv6    bool        `json:"ipv6,omitempty"` // it has an IPv6 address there as well
	Key     hostapi.Key `json:"key"`            // of the tunnel, as the host reports it; zero before
	Drain   time.Time   `json:"drain,omitzero"` // since when it gets no new requests
	Stop    time.Time   `json:"stop,omitzero"`  // when it was told to end

	// What follows is for backs alone.
	Version     int            `json:"version,omitempty"`
	Image       hostapi.Image  `json:"image,omitzero"`
	Port        uint16         `json:"port,omitempty"`
	Limits      hostapi.Limits `json:"limits,omitzero"`
	Environment []byte         `json:"environment,omitempty"` // encrypted for the host
	Health      string         `json:"health,omitempty"`
	SickAlone   bool           `json:"sick_alone,omitempty"` // see hostapi.Back
	// Trial is true while a copy of a new version gets no requests, because it has not shown yet that it works.
	Trial   bool     `json:"trial,omitempty"`
	Command []string `json:"command,omitempty"`
	Once    bool     `json:"once,omitempty"`    // it is the place of an AppTask, and no copy
	Volume  int64    `json:"volume,omitempty"`  // bytes
	Folders []string `json:"folders,omitempty"` // see App
	Files   []File   `json:"files,omitempty"`
	// Merge is set once the host may copy the image's changed files into the volume.
	Merge *hostapi.Merge `json:"merge,omitempty"`
}

// PlacePrefix returns how the ids of an app's places begin.
func (a *App) PlacePrefix() string { return "p" + a.Tenure }

// NewTenure returns a value for App.Tenure. The ids of places from before tenures have no "-".
func NewTenure() string { return strings.ToLower(rand.Text()[:5]) + "-" }

// Addresses returns the place's addresses in the tunnel, IPv4 first.
func (p *Placement) Addresses() []netip.Addr {
	if !p.IPv6 {
		return []netip.Addr{p.Address}
	}
	a := p.Address.As4()
	return []netip.Addr{p.Address, netip.AddrFrom16([16]byte{0xfd, 0x3a, 0x9c, 0x1e, 0x70, 0xb5, a[1], a[2], 15: a[3]})}
}

// Prefixes returns the place's addresses, with the prefix lengths of the app's networks.
func (p *Placement) Prefixes(a *App) (all []netip.Prefix) {
	for _, address := range p.Addresses() {
		bits := a.Network.Bits()
		if address.Is6() {
			bits = 64
		}
		all = append(all, netip.PrefixFrom(address, bits))
	}
	return all
}

// NewID returns a random id, so that no id is used twice.
func NewID(prefix string) string { return prefix + strings.ToLower(rand.Text()[:12]) }

// HostIn returns the n-th address of an IPv4 network.
func HostIn(p netip.Prefix, n int) netip.Addr {
	a := p.Masked().Addr().As4()
	v := uint32(a[0])<<24 | uint32(a[1])<<16 | uint32(a[2])<<8 | uint32(a[3])
	v += uint32(n)
	return netip.AddrFrom4([4]byte{byte(v >> 24), byte(v >> 16), byte(v >> 8), byte(v)})
}

// PlacementsOf iterates over all places with the name of an app, including those of tasks, kept volumes and earlier apps of that name.
func PlacementsOf(v *fsm.View, app string) iter.Seq2[*fsm.Object, Placement] {
	return Placements.Each(placesByApp.Objects(v, app))
}
