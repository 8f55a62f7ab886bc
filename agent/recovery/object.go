package recovery

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// unguard is the advice for a block whose target is partly protected.
const unguard = "after the restore, remove that protection if it is not wanted, and block it again"

// vms finds VMs that would no longer be cut off completely in the restored state (to), although their blocks stay: there, the VM does not
// belong to the blocked account, lacks an address or interface, or is protected. A VM that the restored state does not know, and that has
// only blocks of its own, is left out here, because hold adds it together with these blocks.
func (c *comparison) vms() {
	unheld := c.from.ProtectedVMs()
	on := func(t fsm.Target) []*fsm.Block { return slices.Collect(c.from.OpenOn(t)) }
	for vm := range c.from.VMs("") {
		var own, owners []*fsm.Block
		if _, guarded := unheld[vm.ID]; !guarded {
			own, owners = on(fsm.Target{VM: vm.ID}), on(fsm.Target{Account: vm.Owner})
		}
		restricted := len(own)+len(owners) > 0 // filters also apply to protected VMs
		own, owners = append(own, on(fsm.Target{ToVM: vm.ID})...), append(owners, on(fsm.Target{ToAccount: vm.Owner})...)
		blocks := slices.Concat(own, owners)
		restored, known := c.to.VM(vm.ID)
		if len(blocks) == 0 || known && restored.Revision > vm.Revision {
			continue // no block applies to it, or the restored state is newer
		}
		l := Loss{What: fmt.Sprintf("VM %s (%s), blocked by %s: in the restored state it ", vm.ID, vm.Name, ids(blocks)), Agreed: !active(blocks)}
		if !known {
			if len(owners) > 0 {
				l.What, l.ops = l.What+"is not known as a VM of account "+vm.Owner, c.declare(vm)
				c.out = append(c.out, l)
			}
			continue
		}
		if lacks := vmLacks(vm, restored, len(owners) > 0); len(lacks) > 0 {
			lost := l
			lost.What, lost.ops = l.What+strings.Join(lacks, ", "), c.declare(vm)
			if len(lost.ops) == 1 && slices.ContainsFunc(lacks, isMAC) {
				lost.Unkept = "it is not known where the VM runs; block it again when a node has reported it"
			}
			lost.ops = append(c.enableFormerOwners(vm), lost.ops...) // they may change the owner
			c.out = append(c.out, lost)
		}
		if guard := c.guardOnVM(vm); guard != "" && restricted {
			l.What, l.Unkept = l.What+"is "+guard, unguard
			c.out = append(c.out, l)
		}
	}
}

// vmLacks describes the properties of a VM that the restored state does not have. The owner counts only if the VM is blocked through its
// account.
func vmLacks(old, restored *fsm.VM, byOwner bool) (lacks []string) {
	if byOwner && restored.Owner != old.Owner {
		lacks = append(lacks, "does not belong to account "+old.Owner)
	}
	addresses := restored.AllAddresses()
	for _, p := range old.UnassignedAddresses() { // no block needs an assignment, and its source repeats it
		if !slices.ContainsFunc(addresses, func(h netip.Prefix) bool { return h.Bits() <= p.Bits() && h.Overlaps(p) }) {
			lacks = append(lacks, "lacks the address "+p.String())
		}
	}
	for _, n := range old.NICs {
		if n.MAC != (fsm.MAC{}) && !slices.ContainsFunc(restored.NICs, func(h fsm.NIC) bool { return h.MAC == n.MAC }) {
			lacks = append(lacks, lacksMAC+n.MAC.String())
		}
	}
	return lacks
}

const lacksMAC = "lacks the hardware address "

func isMAC(lack string) bool { return strings.HasPrefix(lack, lacksMAC) }

// guardOnVM describes the protection that a VM, or one of its addresses, has only in the restored state. It returns "" if there is none.
func (c *comparison) guardOnVM(vm *fsm.VM) string {
	if note, guarded := c.to.ProtectedVMs()[vm.ID]; guarded {
		if note == "" {
			return "protected"
		}
		return "protected (" + note + ")"
	}
	for _, p := range vm.AllAddresses() {
		if guard := c.guardOn(p.Overlaps); guard != "" {
			return guard
		}
	}
	return ""
}

// declare returns the ops that give the restored state (to) a VM as it is in the old state (from): owner, addresses, interfaces and place.
// A VM whose node the restored state does not know counts as stopped. If the VM's node was retired, or the restored state has seen the VM
// elsewhere since, its interfaces can't be restored, and its addresses are declared instead. The time before which the VM must not be
// blocked is restored by c.promises.
func (c *comparison) declare(vm *fsm.VM) []fsm.Op {
	d := fsm.DeclareVM{ID: vm.ID, Name: vm.Name, Owner: vm.Owner, Addresses: vm.Declared, SourceGuard: vm.SourceGuard}
	restored, known := c.to.VM(vm.ID)
	if known {
		d.DoNotBlockUntil, d.SourceGuard = restored.DoNotBlockUntil, fsm.SourceInherit // the restored state keeps its own
		c.keepKindOfChange(&d, vm, restored)
	}
	n, listed := c.to.Node(vm.Node)
	switch {
	case vm.Archived() && !known:
		return append([]fsm.Op{d}, archive(vm)...)
	case vm.Epoch == 0:
		return []fsm.Op{d}
	case listed && n.State == fsm.NodeRetired || vm.State == fsm.VMLost,
		known && (restored.Epoch > vm.Epoch || restored.Epoch == vm.Epoch && restored.Node != vm.Node):
		d.Addresses = vm.OwnAddresses()
		return []fsm.Op{d}
	}
	o := fsm.ObserveVM{ID: vm.ID, Name: vm.Name, Kind: vm.Kind, Node: vm.Node, Phase: fsm.PhaseRunning, NICs: vm.NICs, Epoch: vm.Epoch}
	if !listed || vm.State == fsm.VMStopped {
		o.Phase = fsm.PhaseStopped
	}
	return []fsm.Op{d, o}
}

// archive returns the ops that put a declared VM into the archive, with what identifies it if it returns.
func archive(vm *fsm.VM) []fsm.Op {
	stopped := fsm.ObserveVM{ID: vm.ID, Kind: vm.Kind, Fingerprint: vm.Fingerprint, Node: "unknown", Phase: fsm.PhaseStopped, Epoch: 1}
	for _, mac := range vm.MACs() {
		stopped.NICs = append(stopped.NICs, fsm.NIC{MAC: mac})
	}
	removed := stopped
	removed.Phase = fsm.PhaseRemoved
	return []fsm.Op{stopped, removed, fsm.ArchiveVM{ID: vm.ID}}
}

// lists finds lists that are missing in the restored state, lack prefixes or their feed, or are partly protected there.
func (c *comparison) lists() {
	for list := range c.from.Lists("") {
		_, oldPrefixes, _ := c.from.List(list.Name)
		restored, restoredPrefixes, known := c.to.List(list.Name)
		if known && restored.Revision > list.Revision {
			continue // the restored state is newer
		}
		blocks := c.from.BlocksUsingList(list.Name)
		l := Loss{What: fmt.Sprintf("list %s: in the restored state it ", list.Name), Agreed: !active(blocks)}
		if len(blocks) > 0 {
			l.What = fmt.Sprintf("list %s, blocked by %s: in the restored state it ", list.Name, ids(blocks))
		}
		list = c.withReadableFeed(list, restored)
		missing := uncovered(oldPrefixes, restoredPrefixes)
		if lacks := listLacks(list, restored, len(missing)); len(lacks) > 0 {
			lost := l
			lost.What, lost.ops = l.What+strings.Join(lacks, ", "), refill(list, missing)
			lost.Agreed = l.Agreed || len(missing) == 0
			c.out = append(c.out, lost)
		}
		if guard := c.guardOn(oldPrefixes.Overlaps); guard != "" && len(blocks) > 0 {
			l.What, l.Unkept = l.What+"has a part that is "+guard, unguard
			c.out = append(c.out, l)
		}
	}
}

// withReadableFeed returns the list to carry over. A feed whose secrets may need a seal key that the backup lacks is a loss instead.
func (c *comparison) withReadableFeed(list, restored *fsm.List) *fsm.List {
	kept := *list
	kept.Source = fsm.ListSource{}
	if restored != nil {
		kept.Source = restored.Source
	}
	latest, _ := c.from.Fleet()
	backup, _ := c.to.Fleet()
	rotated := latest != nil && backup != nil && latest.SealKey.Index != backup.SealKey.Index
	if !rotated || list.Source.Sealed+list.Source.SealedHeader == "" || list.Source == kept.Source {
		return list
	}
	c.out = append(c.out, Loss{
		What: fmt.Sprintf("list %s: the credentials for %s", list.Name, list.Source.URL), Agreed: true,
		Unkept: "the backup has another seal key; set the feed again",
	})
	return &kept
}

// uncovered returns the prefixes of the old list that no prefix of the restored one covers.
func uncovered(old, restored fsm.PrefixSet) (out []netip.Prefix) {
	if old.Hash() == restored.Hash() {
		return nil
	}
	for p := range old.All() {
		if _, covered := restored.Covering(p); !covered {
			out = append(out, p)
		}
	}
	return out
}

// listLacks describes the properties of a list that the restored one does not have. restored is nil if the list is missing.
func listLacks(old, restored *fsm.List, missing int) (lacks []string) {
	if restored == nil {
		return []string{fmt.Sprintf("is not known, with %d prefixes", missing)}
	}
	if missing > 0 {
		lacks = append(lacks, fmt.Sprintf("lacks %d prefixes", missing))
	}
	if old.Source != (fsm.ListSource{}) && old.Source != restored.Source {
		lacks = append(lacks, "is not loaded from "+old.Source.URL)
	}
	return lacks
}

// refill returns the ops that add prefixes to a list, and make the list if it is missing.
func refill(list *fsm.List, missing []netip.Prefix) []fsm.Op {
	ops := []fsm.Op{fsm.DescribeList{Name: list.Name, Owner: &list.Owner, Note: &list.Note, Source: &list.Source}}
	for part := range slices.Chunk(missing, fsm.MaxListPatch) {
		var packed []byte
		for _, p := range part {
			packed = fsm.AppendPacked(packed, p)
		}
		ops = append(ops, fsm.PatchList{Name: list.Name, Add: packed, Force: true})
	}
	return ops
}

// promises finds the times before which a VM or an account must not be blocked, if the restored state lacks them.
func (c *comparison) promises() {
	lost := func(what string, until time.Time, op fsm.Op) {
		c.out = append(c.out, Loss{What: fmt.Sprintf("%s is not to be blocked for %s before %s", what, fsm.ReasonUnpaid, stamp(until)),
			Agreed: true, ops: []fsm.Op{op}})
	}
	for vm := range c.from.VMs("") {
		restored, known := c.to.VM(vm.ID)
		if vm.DoNotBlockUntil.IsZero() || known && (restored.Revision > vm.Revision || !restored.DoNotBlockUntil.Before(vm.DoNotBlockUntil)) {
			continue
		}
		op, _ := c.declare(vm)[0].(fsm.DeclareVM)
		op.DoNotBlockUntil = vm.DoNotBlockUntil
		lost("VM "+vm.ID, vm.DoNotBlockUntil, op)
	}
	for a := range c.from.Accounts("") {
		restored, known := c.to.Account(a.ID)
		if a.DoNotBlockUntil.IsZero() || known && (restored.Revision > a.Revision || !restored.DoNotBlockUntil.Before(a.DoNotBlockUntil)) {
			continue
		}
		lost("account "+a.ID, a.DoNotBlockUntil, fsm.PutAccount{ID: a.ID, DoNotBlockUntil: a.DoNotBlockUntil, Note: a.Note})
	}
}

// guards finds the prefixes and VMs that are no longer protected in the restored state.
func (c *comparison) guards() {
	restored := guardsOf(c.to)
	for g := range c.from.Guards() {
		if restored[guardKey{g.Prefix, g.VM}] {
			continue
		}
		l := Loss{What: guardText(g) + ": it could be blocked", Agreed: true}
		if vm, known := c.from.VM(g.VM); known {
			if _, has := c.to.VM(vm.ID); !has {
				l.ops = c.declare(vm)
			}
		}
		l.ops = append(l.ops, fsm.PutProtected{Prefix: g.Prefix, VM: g.VM, Note: g.Note})
		c.out = append(c.out, l)
	}
}

// guardKey identifies a protected prefix or VM.
type guardKey struct {
	prefix netip.Prefix
	vm     string
}

func guardsOf(v *fsm.View) map[guardKey]bool {
	out := map[guardKey]bool{}
	for g := range v.Guards() {
		out[guardKey{g.Prefix, g.VM}] = true
	}
	return out
}

func guardText(g *fsm.Protected) string {
	what := "VM " + g.VM
	if g.VM == "" {
		what = g.Prefix.String()
	}
	if g.Note == "" {
		return "protection of " + what
	}
	return fmt.Sprintf("protection of %s (%s)", what, g.Note)
}

// newlyGuarded returns the prefixes that are protected in the restored state, but not in the old one.
func newlyGuarded(from, to *fsm.View) (out []fsm.ProtectedPrefix) {
	before := map[netip.Prefix]bool{}
	for _, g := range from.ProtectedPrefixes() {
		before[g.Prefix] = true
	}
	for _, g := range to.ProtectedPrefixes() {
		if !before[g.Prefix] {
			out = append(out, g)
		}
	}
	return out
}

// guardOn describes a prefix that overlaps the target of a block and is protected only in the restored state. It returns "" if there is
// none. overlaps is the method of the target's prefix or list.
func (c *comparison) guardOn(overlaps func(netip.Prefix) bool) string {
	for _, g := range c.guarded {
		if overlaps(g.Prefix) {
			return fmt.Sprintf("protected (%s: %s)", g.Prefix, g.Why)
		}
	}
	return ""
}

// active reports whether one of the blocks is in force.
func active(blocks []*fsm.Block) bool {
	return slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.State == fsm.BlockActive })
}

func ids(blocks []*fsm.Block) string {
	var out []string
	for _, b := range blocks {
		if !slices.Contains(out, b.ID) {
			out = append(out, b.ID)
		}
	}
	return strings.Join(out, ", ")
}
