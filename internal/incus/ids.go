package incus

import (
	"cmp"
	"crypto/sha256"
	"fmt"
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

// knownVMs is the registry at one moment.
type knownVMs struct {
	node  string
	byID  func(id string) *fsm.VM // nil if the id is unknown
	named []*fsm.VM               // the VMs with named ids
}

// uuid returns "" if the instance has no valid UUID.
func (in *instance) uuid() string { return uuidForm.FindString(in.Config[uuidKey]) }

// copyID is the id of an instance whose UUID belongs to another project.
func (in *instance) copyID() string {
	hash := sha256.Sum256([]byte(in.Project))
	return fmt.Sprintf("%s.%x", in.uuid(), hash[:6])
}

// identify sorts the instances of all cluster members and sets their ids. Copies in one project get the same id. A stopped copy of another
// project's instance gets none: a move between projects looks like that for a moment, and must keep the id.
func (k knownVMs) identify(all, previous []instance) {
	slices.SortFunc(all, func(a, b instance) int { return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.Name, b.Name)) })
	k.keepNamedIDs(all)
	named := map[string]string{} // by copyID
	for _, in := range slices.Concat(previous, all) {
		if isNamed(in.id) && in.uuid() != "" {
			named[in.copyID()] = in.id
		}
	}
	originals := map[string]instance{} // by UUID
	for _, in := range all {
		if first, ok := originals[in.uuid()]; !ok || k.rank(&in) > k.rank(&first) {
			originals[in.uuid()] = in
		}
	}
	for i := range all {
		switch in := &all[i]; {
		case in.id != "":
		case in.uuid() == "":
			in.id = notInID.ReplaceAllString(namedPrefix+in.Project+"-"+in.Name, "_")
		case named[in.copyID()] != "":
			in.id = named[in.copyID()]
		case k.byID(in.copyID()) != nil:
			in.id = in.copyID()
		case originals[in.uuid()].Project == in.Project && k.rank(in) != isCopy:
			in.id = in.uuid()
		case in.Status != statusStopped:
			in.id = in.copyID()
		}
	}
}

// Of the instances with one UUID, the one with the highest rank is the original. An import keeps even the time of creation.
const (
	isCopy = iota
	inOtherProject
	inDefaultProject
	isRegistered
)

func (k knownVMs) rank(in *instance) int {
	switch vm := k.byID(in.uuid()); {
	case k.byID(in.copyID()) != nil:
		return isCopy
	case in.id != "", vm != nil && vm.Owner == in.owner():
		return isRegistered
	case in.owner() == "":
		return inDefaultProject
	case vm != nil && vm.State == fsm.VMRunning && vm.Node != k.node:
		return isCopy
	}
	return inOtherProject
}

// keepNamedIDs gives each named id of the registry to the instance that fits it best. The registry has no UUID for these VMs, but it
// follows their names and MAC addresses, so either of them may change.
func (k knownVMs) keepNamedIDs(all []instance) {
	type pair struct {
		in  *instance
		id  string
		fit int
	}
	byName, byMAC := map[string][]*fsm.VM{}, map[fsm.MAC][]*fsm.VM{}
	for _, vm := range k.named {
		byName[vm.Name] = append(byName[vm.Name], vm)
		for _, nic := range vm.NICs {
			byMAC[nic.MAC] = append(byMAC[nic.MAC], vm)
		}
	}
	delete(byMAC, fsm.MAC{})
	var pairs []pair
	for i := range all {
		in := &all[i]
		if vm := cmp.Or(k.byID(in.copyID()), k.byID(in.uuid())); vm != nil && vm.State != fsm.VMGone {
			continue
		}
		var sameMAC []*fsm.VM
		nics, _ := in.nics(nil)
		for _, nic := range nics {
			sameMAC = append(sameMAC, byMAC[nic.MAC]...)
		}
		for _, vm := range slices.Concat(sameMAC, byName[in.Name]) {
			if fit := k.fit(in, vm, slices.Contains(sameMAC, vm)); fit > 0 {
				pairs = append(pairs, pair{in, vm.ID, fit})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return b.fit - a.fit })
	taken := map[string]bool{}
	for _, p := range pairs {
		if p.in.id == "" && !taken[p.id] {
			p.in.id, taken[p.id] = p.id, true
		}
	}
}

// fit says how well an instance fits a VM with the same name or MAC address; 0 is not at all.
func (k knownVMs) fit(in *instance, vm *fsm.VM, sameMAC bool) int {
	sameProject := strings.HasPrefix(vm.ID, namedPrefix+in.Project+"-") || vm.Owner == in.Project
	switch {
	case vm.State == fsm.VMGone:
		return 0
	case sameProject && sameMAC && vm.Name == in.Name:
		return 4
	case sameProject && sameMAC:
		return 3
	case vm.Node != k.node:
		return 0
	case sameProject:
		return 2
	case sameMAC: // it has moved to another project
		return 1
	}
	return 0
}
