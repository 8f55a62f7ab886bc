package config

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/fleetconfig"
)

// describe compares the draft with the state from which it began. conflicts has the changes that undo somebody else's.
func (p *planner) describe() (plan fleetconfig.ConfigPlan, conflicts mistakes) {
	plan = fleetconfig.ConfigPlan{Changes: []fleetconfig.ConfigChange{}, Unlisted: []fleetconfig.ConfigTable{}}
	before := make([]*entry, len(p.steps))
	for i, s := range p.steps {
		before[i] = s.get(p.base, s.name)
	}
	var identity []any
	for i, s := range p.steps {
		after := s.get(p.draft.view, s.name)
		if after.looksLike(before[i]) && !s.secretChanged {
			continue
		}
		change := s.change(before[i], after)
		if change.Conflict = p.conflict(s, before[i], &change); change.Conflict != "" {
			conflicts.add(s.path, "%s", change.Conflict)
		}
		plan.Changes = append(plan.Changes, change)
		identity = append(identity, change.Path(), before[i].hashes(), after.hashes())
	}
	plan.ID = hash(identity)
	if !p.request.Prune {
		for _, s := range p.unlisted {
			plan.Unlisted = append(plan.Unlisted, s.table(s.name))
		}
	}
	return plan, conflicts
}

func (s *step) change(before, after *entry) fleetconfig.ConfigChange {
	change := fleetconfig.ConfigChange{ConfigTable: s.table(s.name), Keys: []fleetconfig.ConfigKey{}}
	change.Secrets = cmp.Or(after, before).secrets
	switch {
	case before == nil:
		change.Action = fleetconfig.Create
	case after == nil:
		change.Action = fleetconfig.Delete
	default:
		change.Action, change.SecretChanged = fleetconfig.Update, s.secretChanged
	}
	old, updated := before.texts(), after.texts()
	keys := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(updated))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		if old[key] != updated[key] {
			change.Keys = append(change.Keys, fleetconfig.ConfigKey{Key: key, Old: old[key], New: updated[key]})
		}
	}
	return change
}

// conflict says whose work a change would undo. It returns "" if the change only replaces defaults, or what a file has set.
func (p *planner) conflict(s *step, before *entry, change *fleetconfig.ConfigChange) string {
	last, applied := kindApplied.Get(p.base, s.recordID(s.name))
	switch {
	case before == nil && applied:
		return "was deleted since the last apply"
	case before == nil, before.Automatic && !applied:
		return ""
	}
	current, defaults := before.hashes(), (&entry{values: fleetconfig.ValuesOf(s.Defaults)}).hashes()
	differs := func(k fleetconfig.ConfigKey) bool {
		return current[k.Key] != cmp.Or(last.Hashes[k.Key], defaults[k.Key])
	}
	undoes := slices.ContainsFunc(change.Keys, differs) || s.secretChanged && current[secretsKey] != last.Hashes[secretsKey]
	who := cmp.Or(before.Actor, "somebody")
	switch {
	case applied && undoes:
		return "was changed by " + who + " since the last apply"
	case !applied && (undoes || !s.Merges):
		return "was set by " + who + " outside the file"
	}
	return ""
}

// remember adds the ops that record what the file has set, as far as that is not recorded yet.
func (p *planner) remember(ctx context.Context) *wire.Problem {
	var ops []fsm.Op
	listed := map[string]bool{}
	for _, s := range p.steps {
		if s.values == nil {
			continue
		}
		id, hashes := s.recordID(s.name), s.get(p.draft.view, s.name).hashes()
		listed[id] = true
		last, applied := kindApplied.Get(p.base, id)
		if s.Merges && !p.request.Prune { // the file has not confirmed the keys that it leaves out
			defaulted := s.get(p.base, s.name) == nil
			maps.DeleteFunc(hashes, func(key, h string) bool { return s.values[key] == nil && h != last.Hashes[key] && !defaulted })
		}
		if !applied || !maps.Equal(hashes, last.Hashes) {
			ops = append(ops, kindApplied.Put(id, lastApplied{Section: s.Name, Name: s.name, Hashes: hashes}, nil))
		}
	}
	if p.request.Prune {
		ops = append(ops, p.forgetDeleted(listed)...)
	}
	for _, op := range ops {
		if problem := p.draft.add(ctx, op); problem != nil {
			return problem
		}
	}
	return nil
}

// forgetDeleted returns the ops that delete the records of entries that neither the file nor the fleet has.
func (p *planner) forgetDeleted(listed map[string]bool) (ops []fsm.Op) {
	view := p.draft.view
	for o, last := range kindApplied.All(view) {
		i := slices.IndexFunc(p.sections, func(s *section) bool { return s.Name == last.Section })
		if listed[o.ID] || i < 0 || p.sections[i].get(view, last.Name) != nil {
			continue
		}
		ops = append(ops, kindApplied.Delete(o.ID, 0))
		if _, named := kindBlockName.Object(view, last.Name); named && last.Section == sectionBlocks.Name {
			ops = append(ops, kindBlockName.Delete(last.Name, 0))
		}
	}
	return ops
}

// fingerprint identifies what a state has for the entries of the plan.
func (p *planner) fingerprint(view *fsm.View) string {
	var all []map[string]string
	for _, s := range p.steps {
		all = append(all, s.get(view, s.name).hashes())
	}
	return hash(all)
}
