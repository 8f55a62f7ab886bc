package causes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// What ends a block.
const (
	EndsByPerson     = "person"
	EndsAtTime       = "time"
	EndsWithIncident = "incident" // a policy moves the end while the incident is open
	EndsWithPeriod   = "period"   // of a traffic quota
)

// The actor, reason and note of the block for a quota that is used up.
const (
	QuotaActor  = "quota:used-up"
	QuotaReason = "quota"
	QuotaNote   = "the traffic quota is used up"
)

// Origin says what has made a block, and what ends it.
type Origin struct {
	Source                 string // block, policy, quota or all_vms
	Policy, Incident, Kind string // Kind is that of the incident
	Ends                   string
	EndsAt                 time.Time // zero if no time can be promised
}

// OriginOf returns the origin of a block.
func OriginOf(view *fsm.View, b *fsm.Block) Origin {
	o := Origin{Source: "block", Ends: EndsAtTime, EndsAt: b.EndsAt}
	policy, byPolicy := strings.CutPrefix(b.Actor, "policy:")
	switch {
	case b.Target.AllVMs:
		o.Source = "all_vms"
	case IsOfQuota(b):
		o.Source, o.Ends = "quota", EndsWithPeriod
	case byPolicy:
		o.Source, o.Policy = "policy", policy
		o.addIncident(view, b)
	}
	if b.EndsAt.IsZero() {
		o.Ends = EndsByPerson
	}
	return o
}

func (o *Origin) addIncident(view *fsm.View, b *fsm.Block) {
	t := b.Target.Receiver()
	responses := shared.Responses.OfVM(view, t.VM)
	if t.VM == "" {
		responses = shared.Responses.OfAccount(view, t.Account)
	}
	// A response lists a block only a moment after the block is made. Until then, the note links them.
	noted, _ := ReadPolicyNote(b.Note)
	if stored, found := shared.Responses.Object(view, noted); found && b.Incident == incident.Spread { // it belongs to no one VM
		responses = slices.Values([]*fsm.Object{stored})
	}
	for stored, a := range shared.Responses.Each(responses) {
		if stored.ID != noted && !slices.Contains(a.Blocks, b.ID) {
			continue
		}
		o.Incident, o.Kind = stored.ID, a.Kind
		if a.State == "acting" && b.EndsAt.Equal(a.Until) { // otherwise the incident is over, or a person has taken charge
			o.Ends, o.EndsAt = EndsWithIncident, time.Time{}
		}
	}
}

// IsOfQuota reports whether a traffic quota has made a block. A block that a restore or "Undo" has made again has another actor, but the
// same reason and note.
func IsOfQuota(b *fsm.Block) bool {
	return b.Actor == QuotaActor || b.Reason == QuotaReason && strings.HasPrefix(b.Note, QuotaNote) && !b.EndsAt.IsZero()
}

// namesInNotes maps the names of incident kinds to those in the notes of blocks, where they differ. Notes are stored, and agents
// recognize the kind by them.
func namesInNotes() map[string]string {
	return map[string]string{
		"brute force":                         "password guessing",
		"reported brute force":                "reported password guessing",
		"carpet bombing":                      "attack on a whole network",
		"daily traffic above its threshold":   "daily traffic above its ceiling",
		"monthly traffic above its threshold": "monthly traffic above its ceiling",
	}
}

// PolicyNote returns the note of a block that a policy makes. kindName is the English name of the incident's kind.
func PolicyNote(incident, kindName, policy string) string {
	return fmt.Sprintf("incident %s: %s, by policy %s", incident, cmp.Or(namesInNotes()[kindName], kindName), policy)
}

// ReadPolicyNote returns the parts of a PolicyNote, or empty strings for any other note.
func ReadPolicyNote(note string) (incident, kindName string) {
	rest, hasIncident := strings.CutPrefix(note, "incident ")
	rest, _, hasPolicy := strings.Cut(rest, ", by policy ")
	if !hasIncident || !hasPolicy {
		return "", ""
	}
	incident, kindName, _ = strings.Cut(rest, ": ")
	for name, inNote := range namesInNotes() {
		if kindName == inNote {
			return incident, name
		}
	}
	return incident, kindName
}
