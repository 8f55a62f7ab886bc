package shared

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// Succession says which VM has replaced a gone one, as after a reinstallation. It is the only answer to that question.
type Succession struct {
	State  string    `json:"state"`
	VM     string    `json:"vm,omitempty"`     // the id of the new VM
	Blocks []string  `json:"blocks,omitempty"` // the ids of the blocks that were copied to it
	Since  time.Time `json:"since,omitzero"`   // when the new VM was found
}

// The states of a succession.
const (
	Asked     = "asked"     // the VMs have something in common, and nobody has decided yet
	Following = "following" // the leader transfers blocks, owner and settings
	Followed  = "followed"
	Declined  = "declined"
)

// SuccessionName is the name of Successions.
const SuccessionName = "successor"

// MaxSuccessions is the limit of Successions.
const MaxSuccessions = 10_500

// Successions have the ids of the gone VMs. feature/successor writes them.
var Successions = objects.Declare(objects.Spec[Succession]{Name: SuccessionName, Limit: MaxSuccessions})

var successionsByHeir = Successions.Index(func(_ string, s *Succession) []string {
	if s.VM == "" {
		return nil
	}
	return []string{s.VM}
})

// SuccessionOf returns the succession of a VM. It is zero if there is none, or if one of its ids belongs to another customer by now.
func SuccessionOf(view *fsm.View, id string) Succession {
	o, _ := Successions.Object(view, id)
	s, _ := Successions.Decode(o)
	if s.State == "" {
		return Succession{}
	}
	for _, party := range []string{id, s.VM} {
		if vm, known := view.VM(party); known && vm.Life > o.Revision {
			return Succession{}
		}
	}
	return s
}

// Possible reports whether the new VM continues the old one, or may still be found to.
func (s Succession) Possible() bool {
	return s.State == Asked || s.State == Following || s.State == Followed
}

// Replacement returns the id of the VM that has directly taken over the settings of another.
func Replacement(view *fsm.View, id string) (heir string, replaced bool) {
	if s := SuccessionOf(view, id); s.State == Followed {
		return s.VM, true
	}
	return "", false
}

// LastReplacement follows Replacement through any number of reinstallations. It returns id if no VM has replaced that one.
func LastReplacement(view *fsm.View, id string) string {
	for seen := map[string]bool{}; !seen[id]; { // hypervisors reuse ids, so there can be a cycle
		heir, replaced := Replacement(view, id)
		if !replaced {
			break
		}
		seen[id], id = true, heir
	}
	return id
}

// IsDeclined reports whether it was decided that a VM does not continue an older one.
func IsDeclined(view *fsm.View, old, heir string) bool {
	s := SuccessionOf(view, old)
	return s.State == Declined && s.VM == heir
}

// PossiblePredecessors returns the ids of the VMs that a VM continues or may continue, through any number of reinstallations.
func PossiblePredecessors(view *fsm.View, id string) []string {
	chain := []string{id}
	for i := 0; i < len(chain); i++ {
		for o := range successionsByHeir.Objects(view, chain[i]) {
			if SuccessionOf(view, o.ID).Possible() && !slices.Contains(chain, o.ID) {
				chain = append(chain, o.ID)
			}
		}
	}
	return chain[1:]
}

// Tenancies is the history of who had each VM and address. feature/owners writes it. Read it with package tenancy, which has an index of
// its own.
var Tenancies = objects.Declare(objects.Spec[[]tenancy.Change]{Name: tenancy.Object, Limit: 10_000})

// TenancyProgress has one object, which says how far that history is recorded.
var TenancyProgress = objects.Declare(objects.Spec[tenancy.Progress]{Name: tenancy.ProgressObject})
