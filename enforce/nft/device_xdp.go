package nft

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"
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
	xdp.Dropper
	ours     map[uint32]bool // ids of this program and of those of earlier processes; nil: not read yet
	recorded bool            // the table of devices has these ids
	left     bool            // some interfaces have our program although nobody reads their frames now, see detachUnneeded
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
func (k *Kernel) wrongPrograms() (map[Device]uint32, error) {
	var read []Device
	for _, d := range k.devices.list {
		if d.Path == Read {
			read = append(read, d)
		}
	}
	if len(read) == 0 {
		return nil, nil //nolint:nilnil // none is a valid answer
	}
	wrong := make(map[Device]uint32)
	cut := k.mustNotSend()
	for _, d := range read {
		l, err := k.xdp.Find(d.Index, d.Name)
		if err != nil {
			return nil, err
		}
		if l != nil && cut[d.Name] != k.xdp.ours[xdp.ProgramOn(l)] {
			wrong[d] = xdp.ProgramOn(l)
		}
	}
	return wrong, nil
}

// detachUnneeded detaches our XDP programs from interfaces whose frames no program reads any more. A program stays for now if its guest
// must not send anything and the interface belongs to no bridge or switch: no rule stops the guest there, and a switch that restarts would
// read its frames again before we learn of it.
func (k *Kernel) detachUnneeded(ctx context.Context) error {
	if err := k.readPrograms(ctx); err != nil {
		return err
	}
	if len(k.xdp.ours) == 0 {
		return nil
	}
	all, err := k.xdp.All()
	if err != nil {
		return fmt.Errorf("on devices: %w", err)
	}
	k.xdp.left = false
	cut := k.mustNotSend()
	for _, l := range all {
		a := l.Attrs()
		read := slices.ContainsFunc(k.devices.list, func(d Device) bool { return d.Index == a.Index && d.Path == Read })
		switch {
		case !k.xdp.ours[xdp.ProgramOn(l)] || read:
		case a.MasterIndex == 0 && cut[a.Name]:
			k.xdp.left = true
		default:
			err = errors.Join(err, k.xdp.Detach(a.Index))
		}
	}
	return err
}

// syncXDP attaches and detaches XDP programs as the blocks require, and verifies the result.
func (k *Kernel) syncXDP(ctx context.Context) error {
	k.devices.mu.Lock()
	defer k.devices.mu.Unlock()
	if k.devices.list == nil || !k.hasDevices() {
		return nil
	}
	if err := k.detachUnneeded(ctx); err != nil {
		return err
	}
	if !k.xdp.recorded {
		if err := k.recordPrograms(ctx); err != nil {
			return fmt.Errorf("on devices: %w", err)
		}
	}
	wrong, err := k.wrongPrograms()
	if err != nil {
		return fmt.Errorf("on devices: %w", err)
	}
	for d, program := range wrong {
		delete(k.devices.unenforceable, d.Name)
		if k.devices.ingressOnly { // XDP drops only what the guest sends
			k.devices.unenforceable[d.Name] = errNoEgress
		}
		if err := k.syncDevice(ctx, d, program); err != nil {
			k.devices.unenforceable[d.Name] = err
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	wrong, err = k.wrongPrograms()
	for d := range wrong {
		if k.devices.failure(d) == nil {
			k.devices.unenforceable[d.Name] = errors.New("the XDP program was replaced or removed")
		}
	}
	return err
}

func (k *Kernel) syncDevice(ctx context.Context, d Device, program uint32) error {
	switch {
	case k.xdp.ours[program]:
		return k.xdp.Detach(d.Index)
	case program != 0:
		return errors.New("it has an XDP program of another program")
	}
	if err := k.xdp.Load(); err != nil {
		return err
	}
	if id := k.xdp.ID; !k.xdp.ours[id] {
		k.xdp.ours[id] = true
		if err := k.recordPrograms(ctx); err != nil {
			delete(k.xdp.ours, id)
			return err
		}
	}
	return k.xdp.Attach(d.Index)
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
