package test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/test/nics"
	"github.com/palisade/palisade/test/rig"
)

// shapeBed is a fleet of two nodes, with the VMs of some samples. They begin on node-2.
type shapeBed struct {
	*tapBed
	samples []*shapeSample
	restore []string // the command that restores a backup from before the blocks
	// translate changes a request so that it passes the node's NAT. While it is nil, there is none.
	translate func(s *shapeSample, p shapeProbe, r nics.Request) (sent nics.Request, sender netip.Addr)
	shots     int
}

func newShapeBed(t *testing.T, samples []*shapeSample) *shapeBed {
	t.Helper()
	b := &shapeBed{tapBed: newTapBed(t, fleet.Options{Nodes: 2}, fsm.NetworkBridge, fsm.NetworkRouted), samples: samples}
	via := nics.RemoteAddresses()
	for node := range b.hosts {
		b.ipBatch(t, node, fmt.Sprintf("route add %s.0.0/16 via %v dev up-routed onlink", outside[0], via[0]),
			fmt.Sprintf("route add %s::/48 via %v dev up-routed onlink", outside[1], via[1]))
	}
	b.node = "node-2"
	b.plug()
	b.report(t, "running")
	b.restore = b.backUp(t)
	return b
}

func (b *shapeBed) ipBatch(t *testing.T, node string, lines ...string) {
	t.Helper()
	b.feed(t, node, strings.Join(lines, "\n")+"\n", "ip", "-batch", "-")
}

func (b *shapeBed) feed(t *testing.T, node, input string, argv ...string) {
	t.Helper()
	cmd, err := b.Command(t.Context(), node, argv...)
	check(t, err)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", argv, err, out)
	}
}

func (b *shapeBed) guests() (guests []*nics.Guest) {
	for _, s := range b.samples {
		guests = append(guests, s.nics...)
	}
	return guests
}

func (b *shapeBed) plug() { b.hosts[b.node].Plug(b.guests()...) }

// unplug deletes the taps. As with libvirt, each VM will get names that another one has had.
func (b *shapeBed) unplug() {
	guests := b.guests()
	b.hosts[b.node].Unplug(guests...)
	for i, next := range guests[len(b.samples[0].nics):] {
		guests[i].Tap, next.Tap = next.Tap, guests[i].Tap
	}
}

func (b *shapeBed) inventoryFile(node, vm string) string {
	return filepath.Join(b.Dir(), node, "vms.d", vm+".json")
}

func (b *shapeBed) writeVM(t *testing.T, vm, owner, phase string, guests ...*nics.Guest) {
	t.Helper()
	var list []any
	for _, g := range guests {
		list = append(list, map[string]any{"mac": g.MAC.String(), "tap": g.Tap, "addresses": g.Addresses})
	}
	text, err := json.Marshal(map[string]any{"id": vm, "kind": "kvm", "owner": owner, "phase": phase, "nics": list})
	check(t, err, files.ReplaceBytes(b.inventoryFile(b.node, vm), text))
}

func (b *shapeBed) writeVMs(t *testing.T, phase string) {
	t.Helper()
	for _, s := range b.samples {
		b.writeVM(t, s.vm, s.owner, phase, s.nics...)
	}
}

func (b *shapeBed) withdraw(t *testing.T, node string) {
	t.Helper()
	for _, s := range b.samples {
		check(t, os.Remove(b.inventoryFile(node, s.vm)))
	}
}

// report has the hypervisor report the VMs, and waits until the state has them so.
func (b *shapeBed) report(t *testing.T, phase string) {
	t.Helper()
	b.writeVMs(t, phase)
	b.awaitVMs(t, phase)
}

func (b *shapeBed) awaitVMs(t *testing.T, state string) {
	t.Helper()
	for _, s := range b.samples {
		b.awaitVM(t, s.vm, s.owner, state)
	}
	b.AwaitApplied(t)
}

func (b *shapeBed) awaitVM(t *testing.T, id, owner, state string) {
	t.Helper()
	b.Eventually(t, id+" is "+state, func() error {
		vm, err := b.Clients[b.node].VM(t.Context(), id)
		there := vm.State == state && vm.Owner == owner && (vm.Node == b.node || state == "gone") && vm.Destination == ""
		if state == "running" { // the agent finds a route some time after the tap
			there = there && !slices.ContainsFunc(vm.NICs, func(n wire.NIC) bool { return n.Network == "" })
		}
		return errors.Join(err, errorUnless(there, fmt.Sprintf("%+v", vm)))
	})
}

func (b *shapeBed) putList(t *testing.T, s *shapeSample, more ...string) {
	t.Helper()
	content := strings.NewReader(strings.Join(append(s.named(), more...), "\n"))
	if _, err := b.Clients[b.node].PutList(t.Context(), s.list(), content, client.ListPut{Force: true}); err != nil {
		t.Fatalf("%v: %v", s, err)
	}
}

// impose adds the blocks, and waits for their receipts.
func (b *shapeBed) impose(t *testing.T) {
	t.Helper()
	for _, s := range b.samples {
		if s.hasList() {
			b.putList(t, s)
		}
		for _, r := range s.requests() {
			written, err := b.Clients[b.node].AddBlock(t.Context(), r, client.Write{})
			if err != nil {
				t.Fatalf("%v: %v", s, err)
			}
			s.blocks = append(s.blocks, written.Block.ID)
		}
	}
	b.awaitReceipts(t)
}

// awaitEnforcers waits until each enforcer has written its tables from the present state. No receipt says that of a change of VMs, so each
// gets one more block, and confirms its lift.
func (b *shapeBed) awaitEnforcers(t *testing.T) {
	t.Helper()
	asked := map[fsm.Enforcer]bool{}
	for _, s := range b.samples {
		if asked[s.Block.Enforcer()] {
			continue
		}
		asked[s.Block.Enforcer()] = true
		r := s.requests()[0]
		r.Reason = "manual"
		written, err := b.Clients[b.node].AddBlock(t.Context(), r, client.Write{})
		check(t, err)
		_, err = b.Clients[b.node].LiftBlock(t.Context(), written.Block.ID, client.Write{})
		check(t, err)
		b.awaitReceipt(t, written.Block.ID)
	}
}

func (b *shapeBed) awaitReceipt(t *testing.T, id string) {
	t.Helper()
	b.Eventually(t, id+" is confirmed", func() error {
		receipts, err := b.Clients[b.node].BlockReceipts(t.Context(), id, rig.InForce().Timeout)
		return errors.Join(err, errorUnless(receipts.Complete, fmt.Sprintf("%+v", receipts)))
	})
}

func (b *shapeBed) awaitReceipts(t *testing.T) {
	t.Helper()
	for block, err := range b.Clients[b.node].Blocks(t.Context(), client.BlockFilter{State: "active"}) {
		check(t, err)
		b.awaitReceipt(t, block.ID)
	}
}

// shot is a probe that was sent.
type shot struct {
	shapeProbe
	question      client.Packet
	sent, arrived int
}

func (s shot) stopped() bool { return s.arrived < s.sent }

func (s shot) String() string {
	return fmt.Sprintf("%v: %d of %d arrived", s.shapeProbe, s.arrived, s.sent)
}

func (s shot) agreesWith(verdict string) bool {
	switch fsm.Verdict(verdict) {
	case fsm.VerdictPass:
		return !s.stopped()
	case fsm.VerdictLimit:
		return s.stopped()
	case fsm.VerdictDrop, fsm.VerdictReject, fsm.VerdictRedirect:
		return s.arrived == 0
	case fsm.VerdictUnknown:
	}
	return false
}

func (b *shapeBed) shoot(s *shapeSample, p shapeProbe) (_ shot, err error) {
	b.shots++
	sourcePort := uint16(20000 + b.shots%40000) // so that it is a new connection to connection tracking and to gates
	r := nics.Request{From: p.nic, To: p.nic.Remote(), TCP: p.tcp}
	source, destination := p.nic.Addresses[p.family], s.peer(outside, p.peer)[p.family]
	if p.toVM {
		r.From, r.To, source, destination = r.To, r.From, destination, source
	}
	r.Source, r.Destination = netip.AddrPortFrom(source, sourcePort), netip.AddrPortFrom(destination, p.port)
	if b.translate != nil && p.toVM {
		r, source = b.translate(s, p, r)
	}
	result := shot{shapeProbe: p, sent: 2, question: client.Packet{
		Src: source.String(), Dst: destination.String(), Protocol: p.protocol(), Port: p.port, SrcPort: sourcePort, Node: b.node,
	}}
	if s.Block.LimitsRate() || s.Block.IsGate() {
		result.sent = 20 // far more than the rate lets pass at once
	}
	result.arrived, err = r.Send(result.sent)
	return result, err
}

func (b *shapeBed) explain(t *testing.T, s shot) wire.NodeExplanation {
	t.Helper()
	var e client.Explanation
	b.Eventually(t, "explain answers", func() (err error) { // a busy node may not answer in time
		e, err = b.Clients[b.node].Explain(t.Context(), s.question)
		return errors.Join(err, errorUnless(len(e.Nodes) == 1, fmt.Sprint(e.Silent)))
	})
	return e.Nodes[0]
}

// calibrate notes which packets each block stops. That must be some on each NIC and in each family, and explain must give it as the cause.
func (b *shapeBed) calibrate(t *testing.T) {
	t.Helper()
	for _, s := range b.samples {
		type path struct {
			nic    *nics.Guest
			family int
		}
		decided := map[path]bool{}
		for _, p := range s.probes() {
			result, err := b.shoot(s, p)
			check(t, err)
			e := b.explain(t, result)
			if !result.agreesWith(e.Verdict) {
				t.Errorf("%v, %s NIC, %v, but explain says %s (%s)", s, p.nic.Network, result, e.Verdict, e.Why)
			}
			if result.stopped() && len(e.Holds) > 0 && slices.Contains(s.blocks, e.Holds[0].Block) {
				decided[path{p.nic, p.family}] = true
			}
			s.stopped = append(s.stopped, result.stopped())
		}
		if len(decided) < 2*len(s.nics) {
			t.Errorf("%v stops packets on only %d paths", s, len(decided))
		}
	}
}

// findings are what is wrong at one NIC of a sample.
type findings struct {
	open        []string // packets that the block has stopped at first, and that pass now
	closed      []string // the opposite
	unexplained []string
}

// examine sends the probes of a NIC. explain is nil while no agent can be asked. It costs far more than a packet, so it is asked about one
// family on each NIC.
func (b *shapeBed) examine(s *shapeSample, nic *nics.Guest, explain func(shot) wire.NodeExplanation) (f findings, err error) {
	for i, p := range s.probes() {
		if p.nic != nic {
			continue
		}
		result, err := b.shoot(s, p)
		switch {
		case err != nil:
			return f, err
		case s.stopped[i] && !result.stopped():
			f.open = append(f.open, result.String())
		case !s.stopped[i] && result.stopped():
			f.closed = append(f.closed, result.String())
		}
		if explain == nil || p.family != (int(s.number)+slices.Index(s.nics, nic))%2 {
			continue
		}
		if e := explain(result); !result.agreesWith(e.Verdict) {
			f.unexplained = append(f.unexplained, fmt.Sprintf("%v, but explain says %s (%s)", result, e.Verdict, e.Why))
		}
	}
	return f, nil
}

// judge returns an error unless a NIC of a sample is as it was at first, or as an exception says.
func (b *shapeBed) judge(when moment, s *shapeSample, nic *nics.Guest, explain func(shot) wire.NodeExplanation) error {
	f, err := b.examine(s, nic, explain)
	if err != nil {
		return err
	}
	var wrong []string
	note := func(what string, found []string) {
		if len(found) > 0 {
			wrong = append(wrong, fmt.Sprintf("%s (%d probes): %s", what, len(found), found[0]))
		}
	}
	x, excepted := exceptionFor(when, s, nic.Network)
	note("it stops more than before", f.closed)
	if !excepted {
		note("it is not in force", f.open)
	}
	if !x.unexplained {
		note("explain is wrong", f.unexplained)
	}
	if excepted && len(f.open) == 0 || x.unexplained && len(f.unexplained) == 0 {
		wrong = append(wrong, "this exception is not needed: "+x.why)
	}
	return errorUnless(len(wrong) == 0, fmt.Sprintf("%s: %v, %s NIC: %s", when, s, nic.Network, strings.Join(wrong, "; ")))
}

// holds checks at once, and without the agent, that the blocks stop what they did at first.
func (b *shapeBed) holds(t *testing.T, when moment) {
	t.Helper()
	for _, s := range b.samples {
		for _, nic := range s.nics {
			if err := b.judge(when, s, nic, nil); err != nil {
				t.Error(err)
			}
		}
	}
}

// settles waits until the blocks stop what they did at first, and explain says the same.
func (b *shapeBed) settles(t *testing.T, when moment) {
	t.Helper()
	b.AwaitApplied(t)
	pending := slices.Clone(b.samples)
	var wrong error
	wait.Poll{Pause: measurePause}.Reached(func() bool {
		wrong = nil
		pending = slices.DeleteFunc(pending, func(s *shapeSample) bool {
			var err error
			for _, nic := range s.nics {
				err = errors.Join(err, b.judge(when, s, nic, func(result shot) wire.NodeExplanation { return b.explain(t, result) }))
			}
			wrong = errors.Join(wrong, err)
			return err == nil
		})
		return wrong == nil
	})
	if wrong != nil {
		t.Error(wrong)
	}
}
