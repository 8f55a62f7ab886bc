package successor

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// belongings finds what belongs to the VMs of a state.
type belongings struct {
	view   *fsm.View
	marked []*fsm.VM       // see notable; nil if they are not known
	past   *tenancy.Reader // only plan needs it
}

// settings returns the objects of features that people have set for a VM.
func (b *belongings) settings(vm *fsm.VM) []*fsm.Object {
	all := objects.SettingsOf(b.view, vm.ID)
	for _, kept := range vm.Settings {
		_, exists := b.view.Object(kept.Kind, kept.ID)
		if nameTaken := exists && !strings.HasPrefix(kept.ID, objects.OfVM); isSetting(kept.Kind) && !nameTaken {
			kept.Revision = 0
			all = append(all, &kept)
		}
	}
	return all
}

// lack has the blocks, owner and settings that an old VM had and its successor does not have.
type lack struct {
	blocks   []*fsm.Block
	owner    string
	settings []string // their names, for people
	ops      []fsm.Op // that transfer the owner and the settings
}

func (l *lack) any() bool { return len(l.blocks) > 0 || len(l.ops) > 0 || len(l.settings) > 0 }

// missing returns what a new VM (heir) lacks of the VM that it replaces (gone). If both have owners and these differ, the new VM belongs to
// another customer and lacks nothing. What is set for the new VM already is never replaced.
func (b *belongings) missing(gone, heir *fsm.VM) (l lack) {
	if otherCustomer(b.view, gone, heir) {
		return l
	}
	l.blocks = slices.Collect(b.view.OpenOn(fsm.Target{VM: gone.ID}))
	b.declare(&l, gone, heir)
	if note, protected := b.view.ProtectedVMs()[gone.ID]; protected {
		if _, has := b.view.ProtectedVMs()[heir.ID]; !has {
			l.settings, l.ops = append(l.settings, "protection"), append(l.ops, fsm.PutProtected{VM: heir.ID, Note: note})
		}
	}
	if names := b.permissions(gone); len(names) > 0 {
		l.settings, l.ops = append(l.settings, names...), append(l.ops, fsm.MoveExemptions{From: gone.ID, To: heir.ID})
	}
	for _, o := range b.settings(gone) {
		if name, op, ok := b.transfer(o, heir.ID); ok {
			l.settings, l.ops = append(l.settings, name), append(l.ops, op)
		} else if o.Kind == fsm.ObjectQuota && gone.OriginalID == "" && shared.LastReplacement(b.view, gone.ID) == gone.ID {
			l.settings = append(l.settings, "used traffic") // feature/quota adds it to the quota that the new VM has already
		}
	}
	if shared.HasOpenCase(b.view, gone.ID) {
		l.settings = append(l.settings, "abuse cases") // feature/report moves them
	}
	return l
}

// permissions names what fsm.MoveExemptions would take from a VM.
func (b *belongings) permissions(vm *fsm.VM) (names []string) {
	if len(b.view.MovableExemptions(vm.ID)) > 0 {
		names = append(names, "exemptions")
	}
	if len(b.view.MovableFilters(vm.ID))+len(b.view.KeptBlocks(vm)) > 0 {
		names = append(names, "filters")
	}
	return names
}

// matters reports whether anything depends on a succession. A moved VM's home does, although nobody is asked about it.
func (b *belongings) matters(gone, heir *fsm.VM) bool {
	lacks := b.missing(gone, heir)
	hasHome := slices.ContainsFunc(objects.OfLife(b.view, gone.ID), func(o fsm.ObjectRef) bool { return !isSetting(o.Kind) })
	return lacks.any() || hasHome && !otherCustomer(b.view, gone, heir)
}

// otherCustomer reports whether two VMs have different owners. An owner who was removed still counts. If the first VM has kept open
// blocks of the second one's owner, its own may be a mistake.
func otherCustomer(view *fsm.View, a, b *fsm.VM) bool {
	ofA, ofB := cmp.Or(a.Owner, a.LastOwner), cmp.Or(b.Owner, b.LastOwner)
	if ofA == "" || ofB == "" || ofA == ofB {
		return false
	}
	wasOfB := slices.ContainsFunc(a.FormerOwners, func(f fsm.FormerOwner) bool { return f.Account == ofB }) // KeptBlocks costs more
	isOfB := func(kept *fsm.Block) bool { return kept.Target.ToAccount == "" && a.FormerOwnerOf(kept) == ofB }
	return !wasOfB || !slices.ContainsFunc(view.KeptBlocks(a), isOfB)
}

// declare adds the fields of the VM itself to a lack.
func (b *belongings) declare(l *lack, gone, heir *fsm.VM) {
	op := fsm.DeclareVM{
		ID: heir.ID, Owner: heir.Owner, Addresses: heir.Declared, DoNotBlockUntil: heir.DoNotBlockUntil, IfRevision: heir.Revision,
	}
	if heir.Owner == "" {
		op.Owner, l.owner = gone.Owner, gone.Owner
	}
	more := slices.DeleteFunc(slices.Clone(gone.Declared), func(p netip.Prefix) bool {
		return slices.Contains(heir.Declared, p) || retention.GivenAway(b.view, p, heir.ID, op.Owner)
	})
	if len(more) > 0 {
		op.Addresses, l.settings = slices.Concat(heir.Declared, more), append(l.settings, "declared addresses")
	}
	if heir.DoNotBlockUntil.IsZero() && gone.DoNotBlockUntil.After(b.view.Time()) {
		op.DoNotBlockUntil, l.settings = gone.DoNotBlockUntil, append(l.settings, "promised delay")
	}
	if heir.SourceGuard == fsm.SourceInherit && gone.SourceGuard != fsm.SourceInherit {
		op.SourceGuard, l.settings = gone.SourceGuard, append(l.settings, "anti-spoofing")
	}
	if l.owner != "" || len(l.settings) > 0 {
		l.ops = append(l.ops, op)
	}
}

// transfer returns the op that gives a feature's setting to another VM. An object with the id of a VM is copied, unless the other VM has
// one. An object with a name of its own is changed to name the other VM.
func (b *belongings) transfer(o *fsm.Object, heir string) (name string, op fsm.Op, ok bool) {
	if strings.HasPrefix(o.ID, objects.OfVM) {
		_, has := b.view.Object(o.Kind, objects.OfVM+heir)
		return o.Kind, fsm.PutObject{Kind: o.Kind, ID: objects.OfVM + heir, Data: o.Data}, !has
	}
	var fields map[string]json.RawMessage // keeps the fields that only a later build knows
	if json.Unmarshal([]byte(o.Data), &fields) != nil {
		return "", nil, false
	}
	fields["vm"], _ = json.Marshal(heir) // a string can always be encoded
	data, _ := json.Marshal(fields)      // and so can what was just decoded
	return o.Kind + " " + o.ID, fsm.PutObject{Kind: o.Kind, ID: o.ID, Data: string(data), IfRevision: o.Revision}, true
}
