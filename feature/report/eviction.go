package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// priority says how much a stored file is still needed. A full store evicts the lowest first.
type priority int

const (
	withoutCase priority = iota
	inClosedCase
	inOpenCase
	assignedByStaff // and its case is open
	awaitingPerson  // never evicted
)

// importance is the priority of a report or an original, with the open case that it belongs to.
type importance struct {
	priority priority
	openCase string
}

func importanceOf(view *fsm.View, r *record.AbuseReport) importance {
	if waits(r) {
		return importance{priority: awaitingPerson}
	}
	if r.Case == "" || r.Result == record.Dismissed {
		if r.DecidedBy != "" { // it may be a court order that staff have handled
			return importance{priority: inClosedCase}
		}
		return importance{priority: withoutCase}
	}
	switch i, known := shared.Incidents.Get(view, r.Case); {
	case !known || i.Ended != nil:
		return importance{priority: inClosedCase}
	case r.DecidedBy != "":
		return importance{assignedByStaff, r.Case}
	}
	return importance{inOpenCase, r.Case}
}

// isNoise reports whether a new report needs neither a case nor a person.
func isNoise(r *record.AbuseReport) bool { return r.Case == "" && !waits(r) }

// evictor chooses the files that a full store deletes. Its owner serializes the calls.
type evictor struct {
	forNoise      bool   // the file that needs the room may not evict those of open cases
	firstEvidence string // the first file of an open case in the latest order
}

// order returns the files that may be evicted, by priority and then from old to new. Among open cases, the one that takes the most space
// loses its newest file first, so a flood of reports about one VM displaces only itself, whoever claims to send it.
func (e *evictor) order(all []filestore.File, byID map[string]importance) []filestore.File {
	of := func(f filestore.File) importance { return byID[strings.TrimSuffix(f.Name, fileSuffix)] }
	all = slices.DeleteFunc(all, func(f filestore.File) bool { return of(f).priority == awaitingPerson })
	slices.SortFunc(all, func(a, b filestore.File) int { return cmp.Compare(a.Version, b.Version) })
	caseBytes, runningTotal := map[string]int64{}, map[string]int64{}
	for _, f := range all {
		if id := of(f).openCase; id != "" {
			caseBytes[id] += onDisk(f.Size)
			runningTotal[f.Name] = caseBytes[id]
		}
	}
	slices.SortStableFunc(all, func(a, b filestore.File) int {
		return cmp.Or(cmp.Compare(of(a).priority, of(b).priority), cmp.Compare(runningTotal[b.Name], runningTotal[a.Name]))
	})
	if i := slices.IndexFunc(all, func(f filestore.File) bool { return of(f).openCase != "" }); i >= 0 {
		if e.forNoise {
			return all[:i]
		}
		e.firstEvidence = all[i].Name
	}
	return all
}

// recordLoss raises the problem if the latest write has evicted a file of an open case.
func (e *evictor) recordLoss(dir *filestore.Dir, to *overflow) {
	if e.firstEvidence == "" {
		return
	}
	if all, err := dir.List(); err == nil && !slices.ContainsFunc(all, func(f filestore.File) bool { return f.Name == e.firstEvidence }) {
		to.recordLoss()
	}
	e.firstEvidence = ""
}
