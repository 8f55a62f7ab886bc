package nft

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/nft/internal/xdp"
)

// hooks manages the base chains of devices in a table of family netdev. It has a connection of its own. It is not safe for concurrent use.
type hooks struct {
	connection

	called   func(Device) (ingress, egress string) // returns the chains that the base chains of a device call
	links    xdp.Links
	priority int32

	list          []Device         // nil: not known yet
	unenforceable map[string]error // devices on which rules can't be enforced, or only in one direction, and why
	verifiedAt    moment           // when the chains were last found as they should be
	ingressOnly   bool             // the kernel has no egress hook
}

// failure returns why rules can't be enforced on a device. It returns nil if the only reason is errNoEgress.
func (h *hooks) failure(d Device) error {
	if why := h.unenforceable[d.Name]; !errors.Is(why, errNoEgress) {
		return why
	}
	return nil
}

// errNoEgress is why a device is not fully enforced by kernels before Linux 5.16.
var errNoEgress = errors.New("this kernel drops only packets that come in through a device (Linux 5.16 or later also drops those that leave)")

func newHooks(o Options, called func(Device) (ingress, egress string)) hooks {
	return hooks{connection: connection{opts: o}, called: called, links: xdp.Links{NetNS: o.NetNS}, priority: ruleset.PriorityFirst}
}

// declare declares the base chains of a device. Each has one rule, which goes to a chain for all devices of that path.
func (h *hooks) declare(d Device) ruleset.Ruleset {
	ingress, egress := h.called(d)
	r := ruleset.New(ruleset.DeviceTables())
	for hook, to := range map[uint32]string{ruleset.HookIngress: ingress, ruleset.HookEgress: egress} {
		if hook == ruleset.HookEgress && h.ingressOnly {
			continue
		}
		r[ruleset.Netdev].Chains[ruleset.DeviceChain(hook, d.Index)] = &ruleset.Chain{
			Type: "filter", Hook: hook, Priority: h.priority, Policy: ruleset.PolicyAccept, Device: d.Name,
			Rules: ruleset.MarshalRules(ruleset.Netdev, [][]expr.Any{nftrule.Verdict(expr.VerdictGoto, to)}),
		}
	}
	return r
}

// read returns the base chains of devices in the table.
func (h *hooks) read(ctx context.Context) (ruleset.Ruleset, error) {
	if _, err := h.connected(); err != nil {
		return nil, err
	}
	r := ruleset.New(ruleset.DeviceTables())
	t := r[ruleset.Netdev]
	if err := h.wire.ReadChains(ctx, ruleset.Netdev, h.opts.Table, t); err != nil {
		return nil, err
	}
	maps.DeleteFunc(t.Chains, func(name string, _ *ruleset.Chain) bool { return !ruleset.DeviceChainName.MatchString(name) })
	return r, h.wire.ReadRules(ctx, ruleset.Netdev, h.opts.Table, t)
}

// bring creates the missing base chains, and deletes those of devices that are gone. Afterwards unenforceable has the devices that the
// kernel refuses, and list no longer has those that have vanished.
func (h *hooks) bring(ctx context.Context) error {
	h.unenforceable = make(map[string]error)
	for attempt := 1; ; attempt++ {
		have, err := h.read(ctx)
		if err != nil {
			return h.failed(err)
		}
		fixes := h.fixes(have)
		for d := range fixes {
			if h.unenforceable[d.Name] != nil {
				delete(fixes, d)
			}
		}
		if len(fixes) == 0 {
			for _, d := range h.list {
				if h.ingressOnly && h.unenforceable[d.Name] == nil {
					h.unenforceable[d.Name] = errNoEgress
				}
			}
			return nil
		}
		if attempt == 4 {
			return fmt.Errorf("chains of %d devices: %w", len(fixes), errNotKept)
		}
		if err := h.fix(ctx, fixes); err != nil {
			return err
		}
	}
}

// fix corrects the chains. Each device has a transaction of its own, because the kernel refuses a transaction with a device that has just
// gone.
func (h *hooks) fix(ctx context.Context, fixes map[Device]hookFix) error {
	for d, fix := range fixes {
		if _, err := h.connected(); err != nil {
			return err
		}
		b := ruleset.Writer{Table: h.opts.Table, Families: ruleset.DeviceTables()}
		b.Replace(b.Create(fix.have, fix.want), fix.want)
		err := h.commit(ctx, &b.Batch)
		if err == nil {
			continue
		}
		if err = h.failed(err); !isRefusal(err) {
			return err
		}
		if errors.Is(err, unix.EOPNOTSUPP) && !h.ingressOnly {
			h.ingressOnly = true
			return nil // bring tries again
		}
		exists, looking := h.links.Exists(d.Index, d.Name)
		switch {
		case d == (Device{}): // chains without a device: the next attempt of bring deletes them
		case looking != nil:
			return errors.Join(err, looking)
		case !exists: // the device has vanished; the next SetDevices will leave it out
			h.list = slices.DeleteFunc(h.list, func(o Device) bool { return o == d })
		default:
			h.unenforceable[d.Name] = err
		}
	}
	return nil
}

// check returns what is wrong with the chains of existing devices. It reads nothing if no program has changed rules since a check found no
// problem.
func (h *hooks) check(ctx context.Context) (problems []string, err error) {
	now, err := h.now(ctx)
	if err != nil {
		return nil, h.failed(err)
	}
	if h.verifiedAt.undisturbed(now) {
		return nil, nil
	}
	have, err := h.read(ctx)
	if err != nil {
		return nil, h.failed(err)
	}
	for d := range h.fixes(have) {
		if d == (Device{}) || h.failure(d) != nil {
			continue
		}
		exists, err := h.links.Exists(d.Index, d.Name)
		if err != nil {
			return nil, err
		}
		if exists { // the chains of a device that is gone went with it
			problems = append(problems, "chains of device "+d.Name+" are missing or not as they should be")
		}
	}
	if len(problems) == 0 {
		h.verifiedAt = now
	}
	return problems, nil
}

// hookFix has the present and the wanted base chains of a device.
type hookFix struct{ have, want ruleset.Ruleset }

// fixes returns the devices whose base chains are wrong. Chains that belong to no device are under the zero Device.
func (h *hooks) fixes(have ruleset.Ruleset) map[Device]hookFix {
	fixes := make(map[Device]hookFix)
	left := have.Clone()
	for _, d := range h.list {
		fix := hookFix{ruleset.New(ruleset.DeviceTables()), h.declare(d)}
		for name := range fix.want[ruleset.Netdev].Chains {
			if c := left[ruleset.Netdev].Chains[name]; c != nil {
				fix.have[ruleset.Netdev].Chains[name] = c
				delete(left[ruleset.Netdev].Chains, name)
			}
		}
		if len(fix.want.Problems(fix.have)) > 0 {
			fixes[d] = fix
		}
	}
	if len(left[ruleset.Netdev].Chains) > 0 {
		fixes[Device{}] = hookFix{left, ruleset.New(ruleset.DeviceTables())}
	}
	return fixes
}
