package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/fleetconfig"
)

// maxEntries leaves room in one batch for the up to four ops of each entry.
const maxEntries = 2400

// mistakes collects what is wrong with a file. It never has the values, which may be secrets.
type mistakes []wire.FieldError

func (m *mistakes) add(path, format string, args ...any) {
	*m = append(*m, wire.FieldError{Location: fleetconfig.Location + path, Message: fmt.Sprintf(format, args...)})
}

// addProblem adds a route's refusal of the entry at path.
func (m *mistakes) addProblem(path string, p *wire.Problem) {
	if len(p.Errors) == 0 {
		m.add(path, "%s", p.Detail)
	}
	for _, e := range p.Errors {
		if key, inBody := strings.CutPrefix(e.Location, "body."); inBody {
			m.add(path+"."+key, "%s", e.Message)
		} else {
			m.add(path, "%s", e.Message)
		}
	}
}

// problem returns nil if there are no mistakes.
func (m *mistakes) problem(code wire.Code) error {
	const limit = 50
	if len(*m) == 0 {
		return nil
	}
	p := api.Refuse(code, "the configuration is not valid; nothing was changed")
	if code == wire.CodeConflict {
		p.Detail = "this would undo changes that were made outside the file; nothing was changed. Copy them into the file, or use --overwrite"
	}
	p.Errors = (*m)[:min(len(*m), limit)]
	return p
}

// readSteps makes a step of each entry in the request.
func (p *planner) readSteps() error {
	var found mistakes
	var known []string
	for _, s := range p.sections {
		known = append(known, s.Name)
		if data, given := p.request.Config[s.Name]; given {
			p.steps = append(p.steps, s.readSteps(fleetconfig.ValuesOf(data), &found)...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.request.Config)) {
		if !slices.Contains(known, name) {
			found.add(name, "unknown section; the sections are %s", strings.Join(known, ", "))
		}
	}
	switch {
	case len(found) == 0 && len(p.steps) == 0: // a failed download or template must not prune everything
		return api.RefuseField("body.config", nil, "is empty")
	case len(p.steps) > maxEntries:
		return api.RefuseField("body.config", nil, "has %d entries, and at most %d can be applied at once", len(p.steps), maxEntries)
	}
	return found.problem(wire.CodeInvalid)
}

func (s *section) readSteps(entries fleetconfig.Values, found *mistakes) (steps []*step) {
	if entries == nil {
		found.add(s.Name, "must be a table, as in %s", s.table("NAME").Header())
		return nil
	}
	if s.Only != "" {
		entries = fleetconfig.Values{s.Only: entries}
	}
	paths := map[string]string{} // by canonical name
	for _, spelled := range slices.Sorted(maps.Keys(entries)) {
		name, path := s.canonical(spelled), s.table(spelled).Path()
		values, isTable := entries[spelled].(fleetconfig.Values)
		switch {
		case !isTable || name == "":
			found.add(path, "must be in a table with a name, as in %s", s.table("NAME").Header())
		case paths[name] != "":
			found.add(path, "is the same as %s", paths[name])
		}
		paths[name] = path
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if !s.accepts(key) {
				keys := slices.DeleteFunc(slices.Sorted(slices.Values(s.route.Fields)), func(k string) bool { return !s.accepts(k) })
				found.add(path+"."+key, "unknown key; the keys are %s", strings.Join(keys, ", "))
			}
		}
		steps = append(steps, &step{section: s, name: name, path: path, values: values})
	}
	return steps
}
