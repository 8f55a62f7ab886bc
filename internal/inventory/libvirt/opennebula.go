package libvirt

import (
	"crypto/sha256"
	"regexp"
	"strings"

	golibvirt "github.com/digitalocean/go-libvirt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/util/platform"
)

// OpenNebula's customers can change or remove their VM's UUID, and libvirt invents a missing one at each start. They can't change the
// domain's name, which has OpenNebula's own id, or the time at which the VM was created.

var oneName = regexp.MustCompile(`^one-\d+$`)

// fingerprintOf returns the fingerprint of a domain of OpenNebula, and "" for any other.
func fingerprintOf(name, text string) string {
	if !oneName.MatchString(name) {
		return ""
	}
	entries, _ := metadataEntries(text)
	for _, entry := range entries {
		if writer, _ := entry.tenant(); writer == platform.OpenNebula {
			return idscope.Fingerprint(name + " " + strings.TrimSpace(entry.Created))
		}
	}
	return ""
}

// IDIn returns the id that a domain has in a registry. That is its UUID, except that a VM of OpenNebula keeps the id with which it was
// first seen. known is false if such a VM is not in the registry.
func IDIn(view *fsm.View, vm inventory.VM) (id string, known bool) {
	if vm.Fingerprint == "" {
		return vm.ID, true
	}
	var first, unmarked *fsm.VM
	for named := range view.VMsNamed(vm.Name) {
		switch {
		case named.Fingerprint == vm.Fingerprint:
			if first == nil || named.AppearedAt.Before(first.AppearedAt) {
				first = named
			}
		case named.Fingerprint == "" && named.State == fsm.VMGone && named.Kind == vm.Kind: // it was off when fingerprints began
			if unmarked == nil || named.GoneAt.After(unmarked.GoneAt) {
				unmarked = named
			}
		}
	}
	holder, taken := view.VM(vm.ID)
	switch {
	case first != nil:
		return first.ID, true
	case taken && (holder.Name == vm.Name || holder.State == fsm.VMDeclared):
		return vm.ID, true
	case unmarked != nil:
		return unmarked.ID, true
	case taken: // the customer has copied the UUID of another VM
		sum := sha256.Sum256([]byte(vm.Fingerprint))
		return uuid(golibvirt.UUID(sum[:len(golibvirt.UUID{})])), false
	}
	return vm.ID, false
}
