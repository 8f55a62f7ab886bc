package recovery

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/harm"
	"github.com/palisade/palisade/internal/util/text"
)

// LostChanges collects the audit records that a node has from an earlier epoch, and that the fleet lacks. The zero value is ready for use.
type LostChanges struct {
	blocks     map[string]lostBlock     // the last version of each, by id
	exemptions map[string]lostExemption // likewise
	others     map[string]bool          // the other kinds of changes that callers of the API have made
}

type lostBlock struct {
	*fsm.Block
	added bool // it was also made in the lost time
}

type lostExemption struct {
	*fsm.Exemption
	ended bool
}

const lostInRecovery = "lost in a recovery or restore"

// Add takes the next record. It skips those that it can't read, such as shortened ones.
func (l *LostChanges) Add(line []byte) {
	if l.blocks == nil {
		l.blocks, l.exemptions, l.others = map[string]lostBlock{}, map[string]lostExemption{}, map[string]bool{}
	}
	var r auditRecord
	_ = json.Unmarshal(line, &r) // other objects have fields with the same names and other types; the decoder goes on after them
	subject, _, _ := strings.Cut(r.Action, ".")
	switch {
	case r.Outcome != "done":
	case subject == "block" && r.After != nil:
		b := r.After.block()
		if b.IsBan() || causes.IsOfQuota(b) { // bans concern no customer, and quotas correct their blocks by themselves
			return
		}
		l.blocks[b.ID] = lostBlock{Block: b, added: r.Before == nil || l.blocks[b.ID].added}
	case subject == "exemption" && r.After != nil:
		l.exemptions[r.After.ID] = lostExemption{Exemption: r.After.exemption()}
	case subject == "exemption" && r.Before != nil:
		l.exemptions[r.Before.ID] = lostExemption{Exemption: r.Before.exemption(), ended: true}
	default:
		l.addOther(subject, &r)
	}
}

// addOther notes a change that nobody will repeat by itself, and that was meant to last.
func (l *LostChanges) addOther(subject string, r *auditRecord) {
	caller, _, _ := strings.Cut(r.Actor, ":")
	if subject == "object" {
		subject, _, _ = strings.Cut(r.Object, "/")
	}
	byCaller := slices.Contains([]string{"unix", "token", "user", "oidc", "customer"}, caller)
	transient := slices.Contains([]string{"session", "join_token", "fleet", "download", "request", "routine-request", "harm"}, subject)
	if byCaller && !transient {
		l.others[subject] = true
	}
}

// Harm compares the lost changes with the fleet's state. where tells an admin how to read the records.
func (l *LostChanges) Harm(view *fsm.View, now time.Time, where string) (harms []harm.Harm) {
	if len(l.others) > 0 {
		const named = 10
		kinds := text.FirstFew(slices.Sorted(maps.Keys(l.others)), named, ", ")
		harms = append(harms, harm.Harm{Text: "changes of these kinds may have been " + lostInRecovery + ": " + kinds, Command: where})
	}
	for _, id := range slices.Sorted(maps.Keys(l.exemptions)) {
		harms = append(harms, l.exemptions[id].harm(view)...)
	}
	lifted := liftsByCause(view)
	for _, id := range slices.Sorted(maps.Keys(l.blocks)) {
		b := l.blocks[id]
		current, known := view.Block(id)
		known = known && current.CreatedAt.Equal(b.CreatedAt) // two nodes that were both recovered give out the same ids
		switch {
		case known && !current.State.Over():
			harms = append(harms, b.harmOfOpen(current)...)
			if b.IsFilter() && !b.State.Over() && !fsm.SameTerms(b.Terms, current.Terms) {
				harms = append(harms, harm.OutdatedFilter(current, b.Block, "whose new senders or ports were "+lostInRecovery))
			}
		case b.State.Over():
		case !known && !b.added: // the fleet had it, and has forgotten it after its end
		case lifted[blockCause{b.Target, b.Reason}].After(b.CreatedAt): // somebody has decided since
		default:
			harms = append(harms, harm.MissingBlock(view, b.Block, now, "which was "+lostInRecovery))
		}
	}
	return harms
}

// harmOfOpen compares the lost version of a block with the fleet's, which is not over.
func (b lostBlock) harmOfOpen(current *fsm.Block) []harm.Harm {
	switch {
	case b.State == fsm.BlockLifted:
		return []harm.Harm{harm.WrongBlock(current, time.Time{}, "whose lift was "+lostInRecovery)}
	case b.State == fsm.BlockPending && b.Override == nil && b.StartsAt.After(current.StartsAt): // a pause comes with an exemption
		return []harm.Harm{harm.WrongBlock(current, b.StartsAt, "whose later start was "+lostInRecovery)}
	case b.EndsAt.Equal(current.EndsAt):
		return nil
	case b.EndsAt.IsZero():
		return []harm.Harm{harm.MisdatedBlock(current, "whose new end was "+lostInRecovery, "--no-end")}
	}
	return []harm.Harm{harm.MisdatedBlock(current, "whose new end was "+lostInRecovery, "--until "+b.EndsAt.Format(time.RFC3339))}
}

func (e lostExemption) harm(view *fsm.View) []harm.Harm {
	current, known := view.Exemption(e.ID)
	known = known && current.CreatedAt.Equal(e.CreatedAt)
	switch {
	case e.ended && known:
		return []harm.Harm{harm.MisdatedExemption(current, "whose end was "+lostInRecovery, "palisade exemption rm "+e.ID)}
	case e.ended:
		return nil
	case !known:
		return harm.MissingExemption(view, e.Exemption, "which was "+lostInRecovery)
	case e.EndsAt.IsZero() || e.EndsAt.Equal(current.EndsAt):
		return nil
	}
	command := "palisade exemption edit " + e.ID + " --until " + e.EndsAt.Format(time.RFC3339)
	return []harm.Harm{harm.MisdatedExemption(current, "whose new end was "+lostInRecovery, command)}
}

type blockCause struct {
	target fsm.Target
	reason string
}

// liftsByCause returns when a block was last lifted, by its target and its reason.
func liftsByCause(view *fsm.View) map[blockCause]time.Time {
	last := map[blockCause]time.Time{}
	for b := range view.Blocks("") {
		if cause := (blockCause{b.Target, b.Reason}); b.State == fsm.BlockLifted && b.LiftedAt.After(last[cause]) {
			last[cause] = b.LiftedAt
		}
	}
	return last
}
