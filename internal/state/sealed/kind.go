package sealed

import (
	"iter"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// Kind describes a kind of sealed secret, and how it is replaced after a rotation of the seal key.
type Kind struct {
	Name  string // what Secrets.Seal gets as the kind. It can never change
	Title string // for people, in the plural if there can be several
	// Find calls found with each stored secret, and the id that Secrets.Seal got for it. Empty data is ignored.
	Find func(view *fsm.View, found func(id string, data []byte))

	// Exactly one of the following is set.

	// Advice says what the admin must do about a secret that comes from outside.
	Advice string
	// Replace returns the op that stores a new key, for a kind that has only one.
	Replace func(seal func(id string, secret []byte) ([]byte, error)) (fsm.Op, error)
	// RenewsItself is true if the owner of the keys checks Outdated, and replaces them in several steps.
	RenewsItself bool
}

// In returns a Kind.Find for a field of objects that is sealed under the object's id.
func In[T any](kind *objects.Kind[T], field func(*T) []byte) func(*fsm.View, func(string, []byte)) {
	return func(view *fsm.View, found func(string, []byte)) {
		for o, v := range kind.All(view) {
			found(o.ID, field(&v))
		}
	}
}

var declared []Kind //nolint:gochecknoglobals // written only while packages are initialized

// Declare adds a kind to those that "palisade keys" handles, and returns its name. Call it only to initialize a package-level variable.
// TestEverySealedKindIsDeclared refuses code that seals under any other name.
func Declare(k Kind) string {
	declared = append(declared, k)
	return k.Name
}

// Kinds iterates over the declared kinds.
func Kinds() iter.Seq[Kind] { return slices.Values(declared) }

// OutdatedIDs returns the sorted ids of the secrets that were sealed with an earlier key.
func (k Kind) OutdatedIDs(view *fsm.View, s Sealer) (ids []string, err error) {
	k.Find(view, func(id string, data []byte) {
		if outdated, failed := Outdated(s, k.Name, id, data); failed != nil {
			err = failed
		} else if outdated {
			ids = append(ids, id)
		}
	})
	slices.Sort(ids)
	return slices.Compact(ids), err
}

// Replacement returns the op that replaces an outdated key, nil if there is nothing to do.
func (k Kind) Replacement(view *fsm.View, s Sealer) (op fsm.Op, err error) {
	var ids []string
	if k.Replace != nil {
		ids, err = k.OutdatedIDs(view, s)
	}
	if len(ids) == 0 {
		return nil, err
	}
	return k.Replace(func(id string, secret []byte) ([]byte, error) { return s.Seal(k.Name, id, secret) })
}
