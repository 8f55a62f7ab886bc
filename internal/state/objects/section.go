package objects

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// Section makes something a part of the fleet's configuration file. The keys of its entries are the fields of a route's request, and that
// route checks and writes them. See httpapi/internal/config/DESIGN.md.
type Section struct {
	Name string // as in the file; it can never change
	// Order sorts the sections, for writing and for exports. A section comes after those to which it refers.
	Order int
	// Put and Delete are ids of routes. Their path parameter gets the entry's name. Without Delete, entries are never pruned.
	Put, Delete string
	// NameKey is the field of the request that gets the entry's name, if the route has no path parameter.
	NameKey string
	// Ignored are fields of the request that a file can't have, for example because the server sets them.
	Ignored []string
	// Defaults optionally has the values of keys that an entry leaves out. It is encoded as JSON.
	Defaults any
	// Explicit has zero values that an export writes although the entry's JSON omits them, because a new entry has another default.
	Explicit map[string]any
	// Only is the id of the single entry, if the section is one table of settings.
	Only string
	// Merges is true if keys that an entry leaves out keep their values, unless the admin prunes. Only implies it.
	Merges bool
	// Canonical optionally returns the one spelling of a name or an id; see PrefixAfter.
	Canonical func(name string) string

	// Kind has an object for each entry. Describe optionally corrects what is derived from that object.
	Kind     *Info
	Describe func(view *fsm.View, o *fsm.Object, e *Entry)

	// Entries returns all entries by name, for a section without a Kind.
	Entries func(view *fsm.View) map[string]Entry
	// Create optionally returns the op that makes an empty entry, if Put only changes existing ones.
	Create func(name string) fsm.Op
}

// DeleteDirectly is the Section.Delete of a kind whose objects can be deleted without any check.
const DeleteDirectly = "-"

// Entry is one table of the configuration file, as the fleet has it now.
type Entry struct {
	Value any    // its JSON has the keys, with all secrets masked
	Actor string // who has changed it last, if that is known
	// Sealed has its encrypted secrets in any form. For objects, these are the fields whose names begin with "sealed".
	Sealed string
	// Owner keeps the entry of a VM out of the file, and that of an account from being pruned.
	Owner Owner
	// Automatic is true if no admin has asked for the entry. It is exported only after a file has named it.
	Automatic bool
}

var sections []*Section //nolint:gochecknoglobals // written only while packages are initialized

// Configure adds a section to the configuration file. Call it only to initialize a package-level variable.
func Configure(s Section) *Section {
	s.Merges = s.Merges || s.Only != ""
	sections = append(sections, &s)
	return &s
}

// Sections returns the sections of the configuration file in their order.
func Sections() []*Section {
	return slices.SortedFunc(slices.Values(sections), func(a, b *Section) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
	})
}

// PrefixAfter returns a Section.Canonical for names that consist of lead and an address or prefix. It leaves other names unchanged. The ids
// of such objects have "_" instead of "/".
func PrefixAfter(lead string) func(name string) string {
	return func(name string) string {
		rest, found := strings.CutPrefix(name, lead)
		if !found {
			return name
		}
		if a, err := netip.ParseAddr(rest); err == nil {
			return lead + netip.PrefixFrom(a, a.BitLen()).String()
		}
		if p, err := netip.ParsePrefix(strings.Replace(rest, "_", "/", 1)); err == nil {
			return lead + p.String()
		}
		return name
	}
}
