package placement

import (
	"maps"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// forgetFiles deletes the contents of files that no app, earlier version or replica has any more.
func (p *plan) forgetFiles() {
	unused := maps.Clone(p.FileParts)
	keep := func(files []state.File) {
		for _, f := range files {
			for _, id := range f.PartIDs() {
				delete(unused, id)
			}
		}
	}
	for _, a := range p.Apps {
		keep(a.Files)
	}
	for _, r := range p.Releases {
		keep(r.Files)
	}
	for _, versions := range p.Versions {
		for _, r := range versions {
			keep(r.Files)
		}
	}
	for _, place := range p.Places {
		if !place.Kept {
			keep(place.Files)
		}
	}
	for id := range unused {
		p.ops[id] = append(p.ops[id], state.FileParts.Delete(id, 0))
	}
}

// cannotMount reports whether there are files, and a host is known to be too old for them.
func (p *plan) cannotMount(files []state.File, host string) bool {
	return len(files) > 0 && p.Contacts[host].LacksFiles()
}
