package nft

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/nft/internal/xdp"
	"github.com/palisade/palisade/fsm"
)

// programSet is the name of the nftables set in which we keep the ids of our XDP programs. Nothing else distinguishes them from other
// programs.
const programSet = "programs"

// xdpPrograms is what a Kernel knows about its XDP programs.
type xdpPrograms struct {
	// These wait for the kernel's lock on interfaces. Their callers hold Kernel.deviceMu and no other lock.
	xdp.Dropper
	find func(index int, name string) (netlink.Link, error) // Dropper.Find, except in tests

	// Kernel.mu guards the rest.
	ours     map[uint32]bool   // ids of this program and of those of earlier processes; nil: not read yet
	recorded bool              // the table of devices has these ids
	read     map[string]Device // the devices whose frames a program reads, by name
	left     map[string]bool   // interfaces that have our program although nobody reads their frames now, see detachUnneeded
	due      bool              // the tables have changed, and syncXDP is about to be called
}

// concerns reports whether an element can change which interfaces need our program.
func (x *xdpPrograms) concerns(e enforce.Element) bool {
	_, read := x.read[e.Tap]
	return read || x.left[e.Tap]
}

// xdpPlan is a copy of what decides which interfaces need our program.
type xdpPlan struct {
	ours map[uint32]bool
	read map[string]Device
	cut  map[string]bool // see mustNotSend
	left bool            // xdpPrograms.left is not empty
}

// planXDP returns nil if no interface has or needs our program. A check also gets nil while a change is under way.
func (k *Kernel) planXDP(ctx context.Context, check bool) (p *xdpPlan, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.devices.mu.Lock()
	defer k.devices.mu.Unlock()
	x := &k.xdp
	if check && (x.due || len(x.read)+len(x.left) == 0) {
		return p, nil
	}
	x.due = false
	if !k.adopted || k.devices.list == nil || !k.hasDevices() {
		return p, nil
	}
	if err = k.readPrograms(ctx); err == nil && !x.recorded && !check {
		err = k.recordPrograms(ctx)
	}
	if err == nil && len(x.ours)+len(x.read) > 0 {
		p = &xdpPlan{ours: maps.Clone(x.ours), read: x.read, cut: k.mustNotSend(), left: len(x.left) > 0}
	}
	return p, err
}

// mustNotSend returns the interfaces whose guests must not send anything if a program reads their frames from a packet socket. There XDP
// can stop all frames of a guest or none.
func (k *Kernel) mustNotSend() map[string]bool {
	cut := make(map[string]bool)
	if k.opts.dormant() {
		return cut
	}
	for e := range k.shadow {
		if e.Tap == "" {
			continue
		}
		t, ok := e.Treatment.Terms()
		blocks := t.Kind != enforce.Page && t.Kind != enforce.Bridge && t.Kind != enforce.Here
		if ok && blocks && t.Direction != fsm.In {
			cut[e.Tap] = true
		}
	}
	return cut
}

// wrongPrograms returns the devices that lack our XDP program although they need it, or have it although they do not, with the id of the
// program on each of them.
func (k *Kernel) wrongPrograms(p *xdpPlan) (map[Device]uint32, error) {
	wrong := make(map[Device]uint32)
	for _, d := range p.read {
		l, err := k.xdp.find(d.Index, d.Name)
		if err != nil {
			return nil, err
		}
		if l != nil && p.cut[d.Name] != p.ours[xdp.ProgramOn(l)] {
			wrong[d] = xdp.ProgramOn(l)
		}
	}
	return wrong, nil
}

// detachUnneeded detaches our XDP programs from interfaces whose frames no program reads any more. A program stays for now if its guest
// must not send anything and the interface belongs to no bridge or switch: no rule stops the guest there, and a switch that restarts would
// read its frames again before we learn of it.
func (k *Kernel) detachUnneeded(p *xdpPlan) error {
	if len(p.ours) == 0 {
		return nil
	}
	all, err := k.xdp.All()
	if err != nil {
		return err
	}
	left := make(map[string]bool)
	for _, l := range all {
		a := l.Attrs()
		switch {
		case !p.ours[xdp.ProgramOn(l)] || p.read[a.Name].Index == a.Index:
		case a.MasterIndex == 0 && p.cut[a.Name]:
			left[a.Name] = true
		default:
			err = errors.Join(err, k.xdp.Detach(a.Index))
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.xdp.left = left
	return err
}

// awaitXDP is syncXDP for a caller that holds no lock.
func (k *Kernel) awaitXDP(ctx context.Context) error {
	k.deviceMu.Lock()
	defer k.deviceMu.Unlock()
	return k.syncXDP(ctx)
}

// syncXDP attaches and detaches XDP programs as the blocks require, and verifies the result. The caller holds only deviceMu.
func (k *Kernel) syncXDP(ctx context.Context) error {
	var failed map[string]error
	p, err := k.planXDP(ctx, false)
	if p != nil {
		failed, err = k.changePrograms(ctx, p)
	}
	if err != nil {
		return fmt.Errorf("on devices: %w", err)
	}
	k.devices.mu.Lock()
	defer k.devices.mu.Unlock()
	k.devices.noXDP = failed
	return nil
}

// changePrograms carries out a plan, and returns the devices on which that has failed.
func (k *Kernel) changePrograms(ctx context.Context, p *xdpPlan) (map[string]error, error) {
	if err := k.detachUnneeded(p); err != nil {
		return nil, err
	}
	failed := make(map[string]error)
	wrong, err := k.wrongPrograms(p)
	if len(wrong) == 0 {
		return failed, err
	}
	for d, program := range wrong {
		if err := k.syncDevice(ctx, p, d, program); err != nil {
			failed[d.Name] = err
		}
	}
	wrong, err = k.wrongPrograms(p)
	for d := range wrong {
		failed[d.Name] = cmp.Or(failed[d.Name], errors.New("the XDP program was replaced or removed"))
	}
	return failed, err
}

func (k *Kernel) syncDevice(ctx context.Context, p *xdpPlan, d Device, program uint32) error {
	switch {
	case p.ours[program]:
		return k.xdp.Detach(d.Index)
	case program != 0:
		return errors.New("it has an XDP program of another program")
	}
	if err := k.xdp.Load(); err != nil {
		return err
	}
	if id := k.xdp.ID; !p.ours[id] {
		if err := k.addProgram(ctx, id); err != nil {
			return err
		}
		p.ours[id] = true
	}
	return k.xdp.Attach(d.Index)
}

// addProgram records one more program as ours.
func (k *Kernel) addProgram(ctx context.Context, id uint32) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.devices.mu.Lock()
	defer k.devices.mu.Unlock()
	k.xdp.ours[id] = true
	err := k.recordPrograms(ctx)
	if err != nil {
		delete(k.xdp.ours, id)
	}
	return err
}

// checkXDP returns what is wrong with the XDP programs. The caller holds only deviceMu.
func (k *Kernel) checkXDP(ctx context.Context) (problems []string, err error) {
	p, err := k.planXDP(ctx, true)
	if p == nil {
		return nil, err
	}
	if p.left {
		if err := k.detachUnneeded(p); err != nil {
			return nil, err
		}
	}
	wrong, err := k.wrongPrograms(p)
	k.devices.mu.Lock()
	defer k.devices.mu.Unlock()
	for d := range wrong {
		if k.devices.failure(d) == nil && k.devices.noXDP[d.Name] == nil {
			problems = append(problems, "the XDP program of device "+d.Name+" is missing or not ours")
		}
	}
	return problems, err
}

// recordPrograms stores the ids of our programs in the kernel. It is called before a program is attached, and after the table was created
// again.
func (k *Kernel) recordPrograms(ctx context.Context) error {
	k.xdp.recorded = true
	if len(k.xdp.ours) == 0 {
		return nil
	}
	h := &k.devices.hooks
	if _, err := h.connected(); err != nil {
		return err
	}
	b := &ruleset.Writer{Table: k.opts.Table, Dormant: k.opts.dormant, Families: ruleset.DeviceTables()}
	b.AddSet(ruleset.Netdev, programSet, ruleset.NewSet(nftables.TypeMark))
	var list []nfnetlink.Element
	for id := range k.xdp.ours {
		var e nfnetlink.Element
		binary.NativeEndian.PutUint32(e.Key[:], id)
		list = append(list, e)
	}
	b.AddElements(ruleset.DeviceTables(), programSet, 4, list)
	if err := h.commit(ctx, &b.Batch); err != nil {
		k.xdp.recorded = false
		return h.failed(err)
	}
	return nil
}

// readPrograms reads the ids of our XDP programs from the kernel, once.
func (k *Kernel) readPrograms(ctx context.Context) error {
	if k.xdp.ours != nil {
		return nil
	}
	h := &k.devices.hooks
	w, err := h.connected()
	if err != nil {
		return err
	}
	ours := make(map[uint32]bool)
	err = w.Dump(ctx, unix.NFT_MSG_GETSETELEM, ruleset.Netdev, nfnetlink.AppendElementList(nil, k.opts.Table, programSet), func(b []byte) {
		nfnetlink.EachElement(b, func(e nfnetlink.Element) { ours[binary.NativeEndian.Uint32(e.Key[:])] = true })
	})
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return h.failed(err)
	}
	k.xdp.ours, k.xdp.recorded = ours, true
	if err != nil {
		return h.hangUp()
	}
	return nil
}
