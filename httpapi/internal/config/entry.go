package config

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/fleetconfig"
	"github.com/palisade/palisade/internal/state/objects"
)

// section is a declared section whose route this server has.
type section struct {
	*objects.Section
	route *api.SimulatedRoute

	// cached is the result of Entries for cachedView.
	cached     map[string]objects.Entry
	cachedView *fsm.View
}

// entry is an entry in the form of the file. Its methods accept nil, which is an entry that does not exist.
type entry struct {
	objects.Entry
	values  fleetconfig.Values
	secrets []string // keys
}

// accepts reports whether a file may have a key.
func (s *section) accepts(key string) bool {
	if key == "force" || key == s.NameKey || slices.Contains(s.Ignored, key) {
		return false
	}
	return len(s.route.Fields) == 0 || slices.Contains(s.route.Fields, key)
}

func (s *section) canonical(name string) string {
	if s.Canonical == nil {
		return name
	}
	return s.Canonical(name)
}

func (s *section) objectID(name string) string {
	if s.Canonical == nil {
		return name
	}
	return strings.Replace(name, "/", "_", 1)
}

// recordID returns the id of an entry's object of kindApplied. A name can have characters that an id can't.
func (s *section) recordID(name string) string { return s.Name + ":" + hash(name) }

func (s *section) table(name string) fleetconfig.ConfigTable {
	if s.Only != "" {
		name = ""
	}
	return fleetconfig.ConfigTable{Section: s.Name, Name: name}
}

func (s *section) declaredEntries(view *fsm.View) map[string]objects.Entry {
	if s.cachedView != view {
		s.cached, s.cachedView = s.Entries(view), view
	}
	return s.cached
}

// names returns the sorted names of the entries that belong into an export.
func (s *section) names(view *fsm.View) (names []string) {
	switch {
	case s.Only != "":
		names = []string{s.Only}
	case s.Kind == nil:
		names = slices.Collect(maps.Keys(s.declaredEntries(view)))
	default:
		for o := range s.Kind.Objects(view) {
			names = append(names, s.canonical(o.ID))
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		e := s.get(view, name)
		_, applied := kindApplied.Object(view, s.recordID(name))
		return e == nil || e.Owner.VM != "" || e.Automatic && !applied
	})
}

// get returns an entry, or nil.
func (s *section) get(view *fsm.View, name string) *entry {
	var e entry
	var stored fleetconfig.Values
	if s.Kind == nil {
		e.Entry = s.declaredEntries(view)[name]
	} else if o, found := s.Kind.Object(view, s.objectID(name)); found {
		stored = fleetconfig.ValuesOf(json.RawMessage(o.Data))
		e.Entry = objects.Entry{Value: stored, Actor: o.Actor, Owner: s.Kind.Owner(o)}
		if s.Describe != nil {
			s.Describe(view, o, &e.Entry)
		}
	}
	if e.values = fleetconfig.ValuesOf(e.Value); e.values == nil {
		return nil
	}
	if s.Kind != nil {
		maps.DeleteFunc(e.values, func(key string, _ any) bool { return !s.accepts(key) })
	}
	simplify(e.values)
	if s.route.Secret {
		s.findSecrets(&e, stored)
	}
	return &e
}

// findSecrets lists the keys that are masked, or for which the stored object has a field sealed_KEY.
func (s *section) findSecrets(e *entry, stored fleetconfig.Values) {
	for _, field := range slices.Sorted(maps.Keys(stored)) {
		if strings.HasPrefix(field, "sealed") {
			e.Sealed += field + fleetconfig.FormatValue(stored[field])
		}
	}
	for _, key := range slices.Sorted(slices.Values(s.route.Fields)) {
		if stored["sealed_"+key] == nil && !fleetconfig.Masked(e.values[key]) {
			continue
		}
		e.secrets = append(e.secrets, key)
		if e.values[key] == nil {
			e.values[key] = "" // in a request, this keeps the stored secret
		}
	}
}

// simplify removes nulls, which TOML lacks, and writes ports as "tcp/25".
func simplify(value any) any {
	switch v := value.(type) {
	case []any:
		for i := range v {
			v[i] = simplify(v[i])
		}
	case fleetconfig.Values:
		var port wire.Port
		if v["protocol"] != nil && convert(v, &port) == nil {
			if short, err := wire.ParsePort(port.String()); err == nil && short.Protocol == port.Protocol {
				return port.String()
			}
		}
		for key := range v {
			if v[key] = simplify(v[key]); v[key] == nil {
				delete(v, key)
			}
		}
	}
	return value
}

// convert copies a value into one of another type with the same JSON.
func convert(from, to any) error {
	data, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, to)
}

// texts returns the value of each key as TOML.
func (e *entry) texts() map[string]string {
	if e == nil {
		return nil
	}
	texts := map[string]string{}
	for key, value := range e.values {
		texts[key] = fleetconfig.FormatValue(value)
	}
	return texts
}

// looksLike reports whether two entries are the same, apart from their secrets.
func (e *entry) looksLike(other *entry) bool {
	return (e == nil) == (other == nil) && maps.Equal(e.texts(), other.texts())
}

// secretsKey stands for all sealed secrets in entry.hashes.
const secretsKey = "(secrets)"

// hashes returns a hash of each key's value. The values themselves might not fit into an object of kindApplied.
func (e *entry) hashes() map[string]string {
	hashes := e.texts()
	for key, text := range hashes {
		hashes[key] = hash(text)
	}
	if e != nil && e.Sealed != "" {
		hashes[secretsKey] = hash(hex.EncodeToString([]byte(e.Sealed)))
	}
	return hashes
}

func hash(v any) string {
	data, _ := json.Marshal(v) // plain data can always be encoded
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}
