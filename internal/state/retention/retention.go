// Package retention decides which gone VMs count as deleted, when they are archived, and which ones a full archive drops.
package retention

import (
	"regexp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/platform"
)

var uuid = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// IsUUID reports whether a VM's id is a UUID, which no other customer will get.
func IsUUID(id string) bool { return uuid.MatchString(id) }

// Policy decides for one state.
type Policy struct {
	view *fsm.View
}

// New returns the policy for a state.
func New(view *fsm.View) *Policy { return &Policy{view: view} }

// HasSettings reports whether removing a gone VM would lose something that a person or a billing system may have set. A platform's owner
// does not count, because it returns with the domain. Nor does that of an Incus container, which is usually its project.
func (p *Policy) HasSettings(vm *fsm.VM) bool {
	ofIncus := vm.Kind == "lxc" && uuid.MatchString(vm.ID)
	hasOwner := vm.Owner != "" && platform.Of(vm.Owner) == "" && !ofIncus
	declared := len(vm.Declared) > 0 || vm.SourceGuard != fsm.SourceInherit || vm.DoNotBlockUntil.After(p.view.Time())
	_, replaced := shared.Replacement(p.view, vm.ID)
	settings := len(objects.SettingsOf(p.view, vm.ID)) + len(p.view.MovableExemptions(vm.ID)) + len(p.view.MovableFilters(vm.ID))
	return (hasOwner || declared || settings > 0 || len(p.view.KeptBlocks(vm)) > 0) && !replaced
}
