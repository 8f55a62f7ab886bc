package api

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// VMCount counts the VMs that the blocks of one request newly restrict. Settings.MaxVMs binds them together, as it binds a single block.
type VMCount struct {
	isAdmin       bool
	before, after *fsm.View
	limit         uint64
	vms           map[string]bool
	ofList        map[string][]*fsm.VM        // because a request may have thousands of blocks on one list
	lifted        map[fsm.Target][]*fsm.Block // see Repeats
}

// NewVMCount returns an empty count. before has the earlier blocks, and after says which VMs a target has.
func NewVMCount(c *Caller, before, after *fsm.View) *VMCount {
	return &VMCount{
		isAdmin: Allows(c.Scope, fsm.ScopeAdmin), before: before, after: after, limit: after.Settings().MaxVMs,
		vms: map[string]bool{}, ofList: map[string][]*fsm.VM{}, lifted: map[fsm.Target][]*fsm.Block{},
	}
}

// Repeats says that the request is a retry, and that an earlier attempt had this result. The blocks that it has lifted then count as
// active, as they did for that attempt.
func (c *VMCount) Repeats(earlier fsm.Result) {
	if b := earlier.Block; b != nil && earlier.Err == nil && b.State.Over() && !b.StartsAt.After(b.LiftedAt) {
		c.lifted[b.Target] = append(c.lifted[b.Target], b)
	}
	for _, item := range earlier.Items {
		c.Repeats(item)
	}
}

// Matters reports whether a block on a target can count. It is false for one that exceeds the limit alone, which has its own check.
func (c *VMCount) Matters(t fsm.Target) bool { return len(c.vmsOf(t)) > 0 }

// vmsOf returns the VMs of a target, or nil if they are more than the limit.
func (c *VMCount) vmsOf(t fsm.Target) (vms []*fsm.VM) {
	if cached, known := c.ofList[t.List]; known {
		return cached
	}
	if t.VM != "" {
		vm, _ := c.after.ResolveVM("vm", t.VM)
		if vm == nil {
			return nil
		}
		t.VM = vm.ID
	}
	for vm := range c.after.Targeted(t) {
		if vms = append(vms, vm); uint64(len(vms)) > c.limit {
			vms = nil
			break
		}
	}
	if t.List != "" {
		c.ofList[t.List] = vms
	}
	return vms
}

// Add counts a new block, unless an admin has given it force or a confirmation period.
func (c *VMCount) Add(add fsm.AddBlock) {
	if c.isAdmin && (add.Force || add.ConfirmWithin > 0) {
		return
	}
	for _, vm := range c.vmsOf(add.Target) {
		if !c.vms[vm.ID] && !c.isCovered(vm, &add) {
			c.vms[vm.ID] = true
		}
	}
}

// isCovered reports whether an active block already stops all that a new one would stop of a VM.
func (c *VMCount) isCovered(vm *fsm.VM, add *fsm.AddBlock) bool {
	own := fsm.Target{VM: vm.ID}
	targets := []fsm.Target{own}
	if vm.Owner != "" {
		targets = append(targets, fsm.Target{Account: vm.Owner})
	}
	if add.Target.VM == "" && !slices.Contains(targets, add.Target) {
		targets = append(targets, add.Target)
	}
	covers := func(b *fsm.Block) bool { return b.Covers(&add.Terms) && !b.Excepts(own) }
	for _, t := range targets {
		if slices.ContainsFunc(c.lifted[t], covers) {
			return true
		}
		for b := range c.before.ActiveOn(t) {
			if covers(b) {
				return true
			}
		}
	}
	return false
}

// Refusals returns nil if the request is within the limit. Otherwise first says what to do, and others is for its further lines.
func (c *VMCount) Refusals() (first, others *wire.Problem) {
	if uint64(len(c.vms)) <= c.limit {
		return nil, nil
	}
	facts, advice := &wire.Facts{MaxVMs: c.limit}, "choose fewer, or ask an admin"
	if c.isAdmin {
		facts.MaxAddresses, advice = c.after.Settings().MaxAddresses, "if that is intended, give force"
	}
	first = Refuse(wire.CodeTooMany, "together these blocks newly affect %d VMs, and the limit is %d, so none is added; %s",
		len(c.vms), c.limit, advice)
	first.Facts = facts
	return first, Refuse(wire.CodeAborted, "not done, because the request would block too many VMs")
}

// CheckForce returns a problem if a caller who is not an admin sets force.
func CheckForce(c *Caller, force bool) *wire.Problem {
	if force && !Allows(c.Scope, fsm.ScopeAdmin) {
		return TooNarrow(c, "force", Covering(fsm.ScopeAdmin))
	}
	return nil
}
