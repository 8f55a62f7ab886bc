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
	if s, _ := Successions.Get(view, id); s.State == Followed {
		return s.VM, true
	}
	return "", false
}

// Tenancies is the history of who had each VM and address. feature/owners writes it. Read it with package tenancy, which has an index of
// its own.
var Tenancies = objects.Declare(objects.Spec[[]tenancy.Change]{Name: tenancy.Object, Limit: 10_000})

// TenancyProgress has one object, which says how far that history is recorded.
var TenancyProgress = objects.Declare(objects.Spec[tenancy.Progress]{Name: tenancy.ProgressObject})
