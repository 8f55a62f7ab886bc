package notify

import (
	"cmp"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
)

// ofBlock describes a change of a block to the staff, in whole sentences.
func (w words) ofBlock(e *Occurrence, values map[string]string) string {
	values["by"], values["effect"] = w.actor(e.By), w.staffEffect(e.block)
	note := e.Text
	if id, kindName := causes.ReadPolicyNote(note); id != "" {
		note, values["kind"] = "", kindName
		for _, k := range incident.AllKinds() {
			if k.Name == kindName {
				values["kind"] = w["kind "+k.ID]
			}
		}
	}
	first, end := e.Type, "ends"
	switch {
	case e.Type == blockSet && !e.Starts.IsZero():
		first = "block planned"
	case e.Type == blockSet && e.By == causes.QuotaActor:
		first, note = "block quota", ""
	case e.Type == blockSet && strings.HasPrefix(e.By, "policy:"):
		end = "extended"
	case e.Type == blockEnded && e.By == fsm.ByNoConfirmation:
		first = unconfirmed
	case e.Type == blockEnded && e.By == fsm.ByReassignment && e.block != nil && e.block.IsFilter():
		first = "block_ended left"
	case e.Type == blockEnded && e.By == fsm.ByReassignment:
		first = reassigned
	}
	out := []string{w.fill(first, values)}
	if e.block != nil && e.Type != blockSet {
		effect := "effect ended"
		if e.Type == blockStarted {
			effect = "effect started"
		}
		out = append(out, w.fill(effect, values))
	}
	if e.Type == blockLifted && !e.Starts.IsZero() {
		out = append(out, w.fill("returns", values))
	}
	switch {
	case !e.Ends.IsZero():
		out = append(out, w.fill(end, values))
	case e.CutOff:
		out = append(out, w["blocked"])
	case e.Blocked:
		out = append(out, w["restricted"])
	}
	if note != "" {
		out = append(out, w.fill("note", values))
	}
	return strings.Join(out, " ")
}

// actor names whoever has changed a block. In Russian, the result is in the instrumental case.
func (w words) actor(id string) string {
	kind, name, _ := strings.Cut(id, ":")
	return cmp.Or(w["by "+id], w.fill("by "+kind, map[string]string{"name": name}), id)
}
