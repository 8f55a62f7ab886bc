package matrix_test

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/feature/sense/flows"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/linux/namespace"
	"github.com/palisade/palisade/internal/util/ipproto"
)

// captureFlows starts a capture for the blocked guest of each topology. The result ends them, and returns their flows.
func (b *bed) captureFlows(topologies []*topology) (finish func(*fleet) map[*topology][]wire.Flow) {
	ctx, stop := context.WithCancel(b.t.Context())
	watched, failures := make([]*capture.Watched, len(topologies)), make([]error, len(topologies))
	var started, running sync.WaitGroup
	for i, p := range topologies {
		e := p.blocked
		guest := capture.Guest{Interfaces: []capture.Interface{{Name: "venet0", Addresses: []netip.Addr{e.v4, e.v6}}}}
		if p.bound {
			guest = capture.Guest{Interfaces: []capture.Interface{{Name: e.tap, MAC: e.mac}}, MACs: [][6]byte{e.mac}}
		}
		guest.Addresses = []netip.Prefix{whole(e.v4), whole(e.v6)}
		started.Add(1)
		running.Go(func() {
			var w *capture.Watch
			failures[i] = namespace.Do(b.n1.fd, func() (err error) { w, err = capture.StartWatch(guest); return err })
			started.Done()
			if failures[i] == nil {
				watched[i], failures[i] = w.Run(ctx, time.Hour)
			}
		})
	}
	started.Wait()
	return func(f *fleet) map[*topology][]wire.Flow {
		stop()
		running.Wait()
		if err := errors.Join(failures...); err != nil {
			b.t.Fatal(err)
		}
		all, view := map[*topology][]wire.Flow{}, f.store.View()
		for i, p := range topologies {
			vm, _ := view.VM(vmID(p, "blocked"))
			blocks := feature.Explainer{Explain: enforce.NewGuestExplainer(view, f.nodes[0].local, vm).Explain}
			all[p] = flows.Summarize(watched[i], blocks, flows.Options{Limit: math.MaxInt}).Flows
		}
		return all
	}
}

// compareWithFlows checks that the packets of each shot are listed once, with the verdict of explain and with the receiver's count.
func compareWithFlows(t *testing.T, block *fsm.Block, shots []shot, sent int, listed map[*topology][]wire.Flow) {
	t.Helper()
	wrong := 0
	for _, s := range shots {
		found := slices.DeleteFunc(slices.Clone(listed[s.cell.topology]), func(f wire.Flow) bool { return !s.belongsTo(&f) })
		if problem := s.checkFlows(found, sent); problem != "" {
			wrong++
			if wrong <= 10 {
				t.Errorf("%s on %s, %v: %d of %d packets arrived, but %s: %+v", block.Shape(), block.Target, s.cell, s.arrived, sent, problem, found)
			}
		}
	}
}

func (s *shot) belongsTo(f *wire.Flow) bool {
	direction, remote, from, to := "in", s.packet.Src, f.RemotePort, f.LocalPort
	if s.cell.out {
		direction, remote, from, to = "out", s.packet.Dst, f.LocalPort, f.RemotePort
	}
	ports := to == s.packet.DstPort && from != 0 && (s.packet.SrcPort == 0 || from == s.packet.SrcPort)
	return ports && f.Direction == direction && f.Remote == remote.String() && f.Protocol == ipproto.Name(s.packet.Protocol)
}

// checkFlows returns what is wrong with the flows that have a shot's packets, "" if nothing is.
func (s *shot) checkFlows(found []wire.Flow, sent int) string {
	macvtap := s.cell.topology.name == macvtapName
	// These packets can meet the blocks before any packet socket.
	fromMacvtap := macvtap && (s.cell.out || s.cell.role == near)
	fromNode := !s.cell.out && s.cell.role == node
	least := sent
	if fromMacvtap || fromNode {
		least = s.arrived
	}
	if least == 0 && len(found) == 0 {
		return ""
	}
	if len(found) != 1 {
		return "they are not one flow"
	}
	f := found[0]
	passes := f.Verdict == string(fsm.VerdictPass)
	switch {
	case f.Packets < uint64(least), f.Packets > uint64(sent):
		return "the flow has another number"
	case f.Verdict != string(s.explained.Verdict), !agrees(fsm.Verdict(f.Verdict), sent, s.arrived):
		return "the flow has another verdict"
	case !passes && f.Block != s.explained.Holds[0].Block, passes && f.Block != "":
		return "the flow names another block"
	case s.cell.out || macvtap:
		if f.Delivered != nil {
			return "the node can't know what was delivered"
		}
	case f.Delivered == nil || *f.Delivered != uint64(s.arrived):
		return "the flow has another number of delivered packets"
	}
	return ""
}
