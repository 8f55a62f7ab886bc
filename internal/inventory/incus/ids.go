package incus

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// namedPrefix begins a named id, incus-PROJECT-NAME. Scripts for the exec driver make such ids, and so does this driver for an instance
// without a UUID. An instance keeps its named id for good, because blocks, settings and bills refer to it.
const namedPrefix = "incus-"

var (
	uuidForm = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	notInID  = regexp.MustCompile(`[^A-Za-z0-9._:-]`)
)

func isNamed(id string) bool { return strings.HasPrefix(id, namedPrefix) }

func namedID(project, name string) string {
	return notInID.ReplaceAllString(namedPrefix+project+"-"+name, "_")
}

// knownVMs is the registry at one moment.
type knownVMs struct {
	node      string
	clustered bool // the daemon lists the instances of other nodes, too
	all       iter.Seq[*fsm.VM]
	byID      func(id string) *fsm.VM // nil if the id is unknown
	named     []*fsm.VM               // the VMs with named ids
}

// uuid returns "" if the instance has no valid UUID.
func (in *instance) uuid() string {
	return cmp.Or(in.earlierUUID, uuidForm.FindString(in.Config[uuidKey]))
}

// copyID is the id of an instance whose UUID belongs to another project.
func (in *instance) copyID() string {
	hash := sha256.Sum256([]byte(in.Project))
	return fmt.Sprintf("%s.%x", in.uuid(), hash[:6])
}

// identify sorts the instances of all cluster members and sets their ids. Copies in one project get the same id. A stopped copy of another
// project's instance gets none: a move between projects looks like that for a moment, and must keep the id.
func (k knownVMs) identify(all, previous []instance) {
	slices.SortFunc(all, func(a, b instance) int { return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.Name, b.Name)) })
	k.keepUUIDs(all, previous)
	holders := holdersByID(previous)
	k.keepNamedIDs(all, holders)
	named := map[string]string{} // by copyID
	for _, in := range slices.Concat(previous, all) {
		if isNamed(in.id) && in.uuid() != "" {
			named[in.copyID()] = in.id
		}
	}
	originals := map[string]instance{} // by UUID
	for _, in := range all {
		if first, ok := originals[in.uuid()]; !ok || k.rank(&in, holders) > k.rank(&first, holders) {
			originals[in.uuid()] = in
		}
	}
	for i := range all {
		in := &all[i]
		switch {
		case in.id != "":
		case in.uuid() == "":
			in.id = namedID(in.Project, in.Name)
		case named[in.copyID()] != "":
			in.id = named[in.copyID()]
		case k.byID(in.copyID()) != nil:
			in.id = in.copyID()
		case originals[in.uuid()].Project == in.Project && k.rank(in, holders) != isCopy:
			in.id = in.uuid()
		case in.Status != statusStopped:
			in.id = in.copyID()
		}
		if vm := k.byID(in.id); vm != nil && isNamed(in.id) {
			in.projectOwner = projectOwner(vm, holders[in.id])
		}
	}
}

// holdersByID returns one instance for each id, if possible one that runs.
func holdersByID(all []instance) map[string]*instance {
	holders := map[string]*instance{}
	for i, in := range all {
		if in.id != "" && (holders[in.id] == nil || in.Status != statusStopped) {
			holders[in.id] = &all[i]
		}
	}
	return holders
}

// Of the instances with one UUID, the one with the highest rank is the original. An import keeps even the time of creation. The owner is
// weak evidence, because an instance in the default project can have any project's name as its declared owner.
const (
	isCopy = iota
	inOtherProject
	inDefaultProject
	inOwnersProject
	runsInDefaultProject
	runsInOwnersProject
	hasRegisteredTap
	hadID
)

func (k knownVMs) rank(in *instance, holders map[string]*instance) int {
	vm, holder := k.byID(in.uuid()), holders[in.uuid()]
	held := holder != nil && holder.Project == in.Project
	ranHere := held && holder.Status != statusStopped
	runs, ofOwner := in.Status != statusStopped, vm != nil && vm.Owner == in.owner()
	switch {
	case k.byID(in.copyID()) != nil, k.copiedOrMigrated(in) && !ranHere:
		return isCopy
	case in.id != "", held:
		return hadID
	case runs && vm != nil && in.remote == (vm.Node != k.node) && in.hasTapOf(vm):
		return hasRegisteredTap
	case runs && ofOwner:
		return runsInOwnersProject
	case runs && in.owner() == "":
		return runsInDefaultProject
	case ofOwner:
		return inOwnersProject
	case in.owner() == "":
		return inDefaultProject
	case k.runsElsewhere(vm):
		return isCopy
	}
	return inOtherProject
}

func (k knownVMs) runsElsewhere(vm *fsm.VM) bool {
	return vm != nil && vm.State == fsm.VMRunning && vm.Node != k.node
}

// copiedOrMigrated reports whether an instance in the default project of a standalone node has the UUID of a VM that runs elsewhere.
func (k knownVMs) copiedOrMigrated(in *instance) bool {
	return !k.clustered && in.owner() == "" && k.runsElsewhere(k.byID(in.uuid()))
}

func (in *instance) hasTapOf(vm *fsm.VM) bool {
	for nicName := range in.Devices {
		if slices.ContainsFunc(vm.NICs, func(nic fsm.NIC) bool { return nic.Tap != "" && nic.Tap == in.tap(nicName) }) {
			return true
		}
	}
	return false
}
