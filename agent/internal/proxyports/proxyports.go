// Package proxyports applies the blocks of a VM to the ports of its proxy devices. A proxy is a process on the node, so its packets pass
// none of the VM's NICs. The inventory driver decides which ports belong to the VM.
package proxyports

import (
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// terms are those of a block. Without ports and rate, it drops everything.
type terms struct {
	Direction fsm.Direction   `json:"direction"`
	Ports     []fsm.PortRange `json:"ports,omitempty"`
	Rate      fsm.Rate        `json:"rate,omitzero"`
}

// New returns the restriction. state returns the node's present state; it is not called by Boot.
func New(state func() (*fsm.View, enforce.Local)) restrict.Any {
	return restrict.New(restrict.Definition[terms]{
		Names:  restrict.Names{Table: "proxies", Label: "proxies", Title: "blocks of proxy devices"},
		Decide: decide,
		Render: render,
		// On a node without proxies, receipts need not wait for these tables.
		Enforces: func(b *fsm.Block) bool { return vmdevice.CoversProxies(b) && hasProxies(state()) },
	})
}

func isProxy(d fsm.Device) bool { return d.Unenforceable == "" }

func hasProxies(view *fsm.View, l enforce.Local) bool {
	for _, devices := range l.Devices.All() {
		if slices.ContainsFunc(devices, isProxy) {
			return true
		}
	}
	if !l.Reported {
		for vm := range view.VMsOn(l.Node) {
			if slices.ContainsFunc(vm.Devices, isProxy) {
				return true
			}
		}
	}
	return false
}

func decide(s *restrict.State) (measures []restrict.Measure[terms]) {
	for _, vm := range s.VMs {
		if _, protected := s.View.ProtectedVMs()[vm.ID]; protected || !slices.ContainsFunc(s.Local.Devices.Get(vm.ID), isProxy) {
			continue
		}
		for _, b := range s.BlocksOf(vm) {
			if vmdevice.CoversProxies(b) {
				measures = append(measures, restrict.OfBlock(b, vm.ID, "a block of proxy devices", terms{b.Direction, b.Ports, b.Rate}))
			}
		}
	}
	return measures
}
