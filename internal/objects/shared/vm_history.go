package shared

import (
	"github.com/palisade/palisade/feature/tenancy"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects"
)

// Succession says which VM has replaced a gone one, as after a reinstallation.
type Succession struct {
	State  string   `json:"state"`
	VM     string   `json:"vm,omitempty"`     // the id of the new VM
	Blocks []string `json:"blocks,omitempty"` // the ids of the blocks that were copied to it
}

// The states of a succession while and after the leader transfers blocks, owner and settings.
const (
	Following = "following"
	Followed  = "followed"
)

// SuccessionName is the name of Successions, for the constant that package feature exports.
const SuccessionName = "successor"

// MaxSuccessions is the limit of Successions.
const MaxSuccessions = 10_500

// Successions have the ids of the gone VMs. feature/successor writes them.
var Successions = objects.Declare(objects.Spec[Succession]{Name: SuccessionName, Limit: MaxSuccessions})

// Replacement returns the id of the VM that has directly taken over the settings of another.
func Replacement(view *fsm.View, id string) (heir string, replaced bool) {
	o, _ := Successions.Object(view, id)
	s, _ := Successions.Decode(o)
	if s.State != Followed {
		return "", false
	}
	for _, party := range []string{id, s.VM} {
		if vm, known := view.VM(party); known && vm.Life > o.Revision { // the id belongs to another customer by now
			return "", false
		}
	}
	return s.VM, true
}

// Tenancies is the history of who had each VM and address. feature/owners writes it. Read it with package tenancy, which has an index of
// its own.
var Tenancies = objects.Declare(objects.Spec[[]tenancy.Change]{Name: tenancy.Object, Limit: 10_000})

// TenancyProgress has one object, which says how far that history is recorded.
var TenancyProgress = objects.Declare(objects.Spec[tenancy.Progress]{Name: tenancy.ProgressObject})
